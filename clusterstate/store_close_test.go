package clusterstate

import (
	"context"
	"errors"
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func TestCleanRestartsLeaveNoPartsAndLoseNoWrite(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		r := newRig(t, sim.Options{Nodes: 3, Seed: seed}, nil)
		for round := range 12 {
			i := round % 3
			r.write(i, addOp(5), setOp(round, 3000))
			_, err := r.do(i, 10*time.Second, closeStore)
			r.must(err)
			r.node(i).Restart()
			r.untilEqual(time.Minute)
		}
		if s := r.store(0); sumOf(s) != 60 || s.snapshot().Len() > 12+2 {
			t.Errorf("the sum is %d, and there are %d entries", sumOf(s), s.snapshot().Len())
		}
	})
}

// Members close within milliseconds of each other, so an heir can be closing, too.
func TestStoresThatCloseTogetherCountOnce(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 20, func(t *testing.T, seed uint64) {
		r := newRig(t, sim.Options{Nodes: 5, Seed: seed}, withFiles)
		closed := 0
		for i, n := range r.Nodes() {
			r.write(i, addOp(1))
			r.At(r.Now()+time.Duration(r.Rand().Int64N(int64(40*time.Millisecond))), func() {
				n.Go(func() {
					r.must(r.store(i).Close(n.Context(time.Second)))
					closed++
				})
			})
		}
		r.must(r.Until(func() bool { return closed == 5 }, 2*time.Second))
		for _, n := range r.Nodes() {
			n.Restart()
		}
		r.must(r.Until(func() bool { return r.Agreed() }, time.Minute))
		if r.untilEqual(time.Minute); sumOf(r.store(0)) != 5 {
			t.Errorf("the sum is %d", sumOf(r.store(0)))
		}
	})
}

func TestCloseReportsThatNobodyHasTheLastWrites(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, withFiles)
	r.write(0, setOp(1, 1))
	r.untilEqual(time.Second)
	r.node(1).Crash()
	r.write(0, setOp(2, 1))
	if _, err := r.do(0, time.Second, closeStore); !errors.Is(err, ErrUnconfirmed) || r.filesWith(2) != 1 {
		t.Errorf("Close gives %v, and %d files have the write", err, r.filesWith(2))
	}
}

// Its own heir has already taken over its part. A greater part in its file would count again.
func TestStoreThatClosesInheritsNothing(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, withFiles)
	r.write(0, addOp(1))
	r.write(1, addOp(10))
	r.untilEqual(time.Second)
	closing, other := r.store(0), clusterstatev1.Write{Writer: r.store(1).lastWrite.Writer, Number: r.store(1).lastWrite.Number}
	r.node(0).Go(func() { r.must(closing.Close(context.Background())) })
	r.must(r.Until(func() bool { return r.store(1).snapshot().Len() == 1 }, time.Second))
	_, _ = closing.handleInherit(context.Background(), &other)
	r.must(r.Run(time.Second))
	r.node(0).Restart()
	if r.untilEqual(time.Minute); sumOf(r.store(0)) != 11 {
		t.Errorf("the sum is %d", sumOf(r.store(0)))
	}
}

func TestCloseGivesUpOnNeighboursThatTakeNothing(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, func(i int) (Config, bool) { return Config{Memory: minMemory << (4 - 2*i)}, i != 1 })
	r.fill(0, 10, 20_000)
	if took, err := r.do(0, time.Hour, closeStore); !errors.Is(err, ErrUnconfirmed) || !strings.Contains(err.Error(), "n2: its cluster state is full") || took > time.Minute {
		t.Errorf("Close gives %v after %v", err, took)
	}
}

// stuckLog is a log whose disk answers only when a channel is closed.
type stuckLog struct {
	logfile.Log
	answers chan struct{}
}

func (l stuckLog) Append(pages iter.Seq[[]byte]) error {
	<-l.answers
	return l.Log.Append(pages)
}

func TestCloseReturnsAlthoughTheDiskHangs(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: "a", Cluster: "test", Seed: testnode.Seed(t),
			Transport: udp.Config{Conn: testnode.Socket(t), Insecure: true}})
		if err != nil {
			t.Fatal(err)
		}
		defer node.Close()
		disk, answers := new(logfile.Memory), make(chan struct{})
		s, err := open(node, nodeapi.Of(node), Config{File: "state.db"}, func(_ string, header logfile.Header, read logfile.Reader) (logfile.Log, error) {
			log, err := disk.Open(header, read)
			return stuckLog{log, answers}, err
		})
		if err != nil || s.WaitLoaded(t.Context()) != nil {
			t.Fatal("the store is not loaded:", err)
		}
		s.mu.Lock()
		s.file.isBusy = true // so that Close is the first to write: time stands still while a goroutine waits for a mutex
		s.mu.Unlock()
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if err := errors.Join(writeOps(s, setOp(1, 1)), s.Close(ended)); !errors.Is(err, ErrFile) {
			t.Errorf("Close gives %v", err)
		}
		close(answers)
		if err := s.Close(t.Context()); err != nil || len(disk.Bytes) == 0 {
			t.Errorf("the second Close gives %v, and the file has %d bytes", err, len(disk.Bytes))
		}
	})
}

func TestCloseInASplitReportsThatTheStateEnds(t *testing.T) {
	for _, file := range []string{"", "state.db"} {
		r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, func(int) (Config, bool) { return Config{File: file}, true })
		r.Split(r.Nodes()[:1])
		r.must(r.Until(func() bool { return r.node(0).View().Len() == 1 }, time.Minute))
		r.write(0, setOp(1, 1))
		if _, err := r.do(0, time.Minute, closeStore); errors.Is(err, ErrUnconfirmed) != (file == "") || err != nil && !strings.Contains(err.Error(), "n1 as dead") {
			t.Errorf("with the file %q, Close gives %v", file, err)
		}
	}
}

func TestCloseReportsADeadParticipantThatIsReaped(t *testing.T) {
	config := func(int) hearsay.Config { return hearsay.Config{ReapAfter: time.Second} }
	r := newRig(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Config: config}, func(i int) (Config, bool) { return Config{}, i < 2 })
	r.node(1).Crash()
	r.must(r.Until(func() bool { m, _ := r.node(0).View().Get("n1"); return m.Reaped }, time.Minute))
	r.write(0, setOp(1, 1))
	if _, err := r.do(0, time.Minute, closeStore); !errors.Is(err, ErrUnconfirmed) || !strings.Contains(err.Error(), "n1 as dead") {
		t.Errorf("Close gives %v", err)
	}
}
