package clusterstate

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

func leaveNode(ctx context.Context, s *Store) error { return s.node.LeaveAndWait(ctx) }

// startStores starts a real node for each disk, and returns their stores when all are loaded. A nil disk has no file.
func startStores(t *testing.T, disks ...*logfile.Memory) (stores []*Store) {
	t.Helper()
	var seeds []string
	for i, disk := range disks {
		socket, config := testnode.Socket(t), Config{}
		node, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: string(rune('a' + i)), Cluster: "sim", Seed: testnode.Seed(t), Seeds: seeds,
			Transport: udp.Config{Conn: socket, Insecure: true}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = node.Close() })
		if disk != nil {
			config.File = "state.db"
		}
		s, err := openInMemory(node, config, disk)
		if err != nil {
			t.Fatal(err)
		}
		seeds, stores = []string{socket.LocalAddr().String()}, append(stores, s)
	}
	time.Sleep(10 * time.Second)
	return stores
}

// A write comes before each step. A step in brackets runs beside the next one.
func TestNoOrderOfStopsLosesAWriteSilently(t *testing.T) {
	steps := map[string]func(context.Context, *Store) error{
		"drain": func(ctx context.Context, s *Store) error { return s.node.Drain(ctx) },
		"leave": leaveNode,
		"close": closeStore,
		"end":   func(_ context.Context, s *Store) error { return s.node.(*hearsay.Node).Close() },
	}
	for order, isClean := range map[string]bool{
		"drain leave close end": true, "drain leave end close": true, "drain close leave": true, "close drain leave": true,
		"leave": true, "close end": true, "(close) leave": true, "(leave) close": true,
		"end close": false, "drain end close": false, "(close) end": false, "(leave) end close": false,
	} {
		t.Run(order, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				stores, names := startStores(t, nil, nil), strings.Fields(order)
				results, accepted := make([]error, len(names)), 0
				var running sync.WaitGroup
				for i, name := range names {
					for range 2 { // the second write finds the link in its pause
						time.Sleep(batchPause / 4)
						if writeOps(stores[0], setOp(accepted, 1)) == nil {
							accepted++
						}
					}
					step := func() { results[i] = steps[strings.Trim(name, "()")](t.Context(), stores[0]) }
					if name[0] == '(' {
						running.Go(step)
					} else {
						step()
					}
				}
				running.Wait()
				err, kept := errors.Join(results...), stores[1].snapshot().Len()
				if accepted == 0 || isClean && err != nil || kept < accepted && !errors.Is(err, ErrUnconfirmed) {
					t.Errorf("%d of %d writes are kept, and the error is %v", kept, accepted, err)
				}
			})
		})
	}
}

func TestCloseAfterTheEndOfTheNodeReportsOnlyLosses(t *testing.T) {
	for name, c := range map[string]struct {
		disk   *logfile.Memory
		before func(ctx context.Context, own, other *Store) error
		want   error
	}{
		"confirmed": {nil, func(ctx context.Context, own, _ *Store) error {
			return errors.Join(writeOps(own, setOp(1, 1)), own.Wait(ctx, 2))
		}, nil},
		"only read": {nil, func(ctx context.Context, _, other *Store) error {
			return errors.Join(writeOps(other, setOp(1, 1)), other.Wait(ctx, 2))
		}, nil},
		"inherited": {nil, func(ctx context.Context, _, other *Store) error {
			return errors.Join(writeOps(other, setOp(1, 1)), other.Close(ctx))
		}, ErrUnconfirmed},
		"saved": {new(logfile.Memory), func(ctx context.Context, own, other *Store) error {
			return errors.Join(other.Close(ctx), writeOps(own, setOp(1, 1)))
		}, nil},
		"full disk": {&logfile.Memory{Err: syscall.ENOSPC}, func(_ context.Context, own, _ *Store) error {
			return writeOps(own, setOp(1, 1))
		}, ErrFile},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				stores := startStores(t, c.disk, nil)
				if err := errors.Join(c.before(t.Context(), stores[0], stores[1]), stores[0].node.(*hearsay.Node).Close()); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second) // the store ends by itself
				if first, second := stores[0].Close(t.Context()), stores[0].Close(t.Context()); !errors.Is(first, c.want) || second != nil {
					t.Errorf("Close gives %v and then %v, want %v", first, second, c.want)
				}
			})
		})
	}
}

func TestLeaveHandsOverTheWriteOfARunningHandler(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, nil)
	slow := hearsay.NewMethod[wire.Empty, wire.Empty]("test/slow")
	r.must(slow.Handle(r.node(0), func(context.Context, *wire.Empty) (*wire.Empty, error) {
		_ = r.node(0).WaitSignal(r.node(0).Context(2*time.Second), nil)
		return nil, writeOps(r.store(0), setOp(1, 3000))
	}))
	r.At(r.Now()+time.Second, r.node(0).Leave)
	_, err := slow.Call(context.Background(), r.node(1), "n0", nil)
	r.must(err)
	r.must(r.Until(func() bool { return !r.node(0).Running() }, time.Minute))
	if !hasKey(r.store(1), 1) {
		t.Error("the write is lost")
	}
}

// Members write and leave within milliseconds of each other, so an heir can be leaving, too.
func TestMembersThatLeaveTogetherLoseNoWriteSilently(t *testing.T) {
	testenv.Slow(t)
	const all = 100
	for name, c := range map[string]struct {
		files, staying int
		mayFail        bool
	}{"one stays": {staying: 1}, "all have files": {files: all}, "one has a file": {files: 1, mayFail: true}} {
		t.Run(name, func(t *testing.T) {
			sim.Seeds(t, 12, func(t *testing.T, seed uint64) {
				r := newRig(t, sim.Options{Nodes: 2 + int(seed%9), Seed: seed}, withFilesOn(c.files))
				leaving, spread := r.Nodes()[c.staying:], time.Millisecond<<r.Rand().IntN(10)
				var results []error
				for _, n := range leaving {
					r.At(r.Now()+time.Duration(r.Rand().Int64N(int64(spread))), func() {
						r.write(n.Index(), setOp(n.Index(), 3000), addOp(1))
						n.Go(func() {
							err := n.LeaveAndWait(n.Context(time.Minute))
							results = append(results, err)
						})
					})
				}
				r.must(r.Until(func() bool { return len(results) == len(leaving) }, 2*time.Minute))
				if err := errors.Join(results...); c.mayFail && errors.Is(err, ErrUnconfirmed) {
					return
				} else if err != nil {
					t.Fatal(err)
				}
				for _, n := range leaving {
					n.Start()
				}
				r.untilEqual(time.Minute)
				if s := r.store(0); sumOf(s) != int64(len(leaving)) || slices.ContainsFunc(leaving, func(n *sim.Node) bool { return !hasKey(s, n.Index()) }) {
					t.Errorf("of %d writes, the sum has %d, or a key is lost", len(leaving), sumOf(s))
				}
			})
		})
	}
}

// The members leave in their order, and one of them writes just before it does.
func TestLastMemberWithoutAFileReportsWritesThatEndWithIt(t *testing.T) {
	for _, c := range []struct {
		files, writer int
		want          error
	}{{0, 1, nil}, {0, 2, ErrUnconfirmed}, {1, 0, nil}, {1, 1, ErrUnconfirmed}, {3, 2, nil}} {
		r := newRig(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, withFilesOn(c.files))
		var err, closeErr error
		for i := range r.Nodes() {
			r.must(err)
			if i == c.writer {
				r.write(i, setOp(1, 1))
				r.must(r.Run(time.Second))
			}
			_, err = r.do(i, time.Minute, func(ctx context.Context, s *Store) error {
				err := leaveNode(ctx, s)
				closeErr = s.Close(ctx)
				return err
			})
		}
		if !errors.Is(err, c.want) || !errors.Is(closeErr, c.want) {
			t.Errorf("%+v: Leave gives %v, and Close %v", c, err, closeErr)
		}
	}
}
