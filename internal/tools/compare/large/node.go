//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// nodePlan describes the real node.
type nodePlan struct {
	Library  string
	Size     int
	Seed     netip.AddrPort
	Profiles string
}

// order is one thing that the node does. For is its length, or the limit of a join.
type order struct {
	Action, Phase string
	For           time.Duration
}

const (
	actionJoin = "join"
	actionWait = "wait"
	actionHeap = "heap"
	actionPing = "ping" // memberlist: ping the seed many times
)

// report is what the node has measured during an order.
type report struct {
	Took, CPU       time.Duration
	Allocated, Heap int64
	// Live is the number of live members at the end, without the node.
	Live int
	// Joined is the time until the library reported the join, and Complete that until the node had all members with their
	// state. 0 means never.
	Joined, Complete time.Duration
	// LiveWhenJoined members were known at Joined, and StatesWhenJoined had their state.
	LiveWhenJoined, StatesWhenJoined int
}

// node is the real node. One of hearsay and memberlist is set.
type node struct {
	nodePlan
	hearsay    *hearsay.Node
	memberlist *memberlist.Memberlist
	// idleHeap is the heap of the process without the node.
	idleHeap int64
}

// serveNode runs in the child process, until its input ends.
func serveNode(ctx context.Context, planned string) error {
	var n node
	if err := json.Unmarshal([]byte(planned), &n.nodePlan); err != nil {
		return fmt.Errorf("-node: %w", err)
	}
	if !n.Seed.Addr().IsLoopback() {
		return fmt.Errorf("-node: the seed %v is not on loopback; run the command without this flag", n.Seed)
	}
	if n.Profiles != "" {
		runtime.MemProfileRate = 4 << 10
	}
	n.idleHeap = liveHeap()
	for orders, reports := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout); ; {
		var o order
		var r report
		if err := orders.Decode(&o); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := errors.Join(n.obey(ctx, o, &r), reports.Encode(&r)); err != nil {
			return err
		}
	}
}

func (n *node) obey(ctx context.Context, o order, r *report) error {
	switch o.Action {
	case actionJoin:
		return n.measure(o, r, func() error { return n.join(ctx, o.For, r) })
	case actionWait:
		return n.measure(o, r, func() error { time.Sleep(o.For); return nil })
	case actionHeap:
		r.Heap = liveHeap() - n.idleHeap
		return n.profile(o.Phase+".heap", pprof.WriteHeapProfile, func() error { return nil })
	case actionPing:
		for range 200 {
			_, _ = n.memberlist.Ping(memberID(0), udpAddress(n.Seed)) // the gossip is sent, also without an answer
		}
		return nil
	}
	return fmt.Errorf("BUG: unknown order %q", o.Action)
}

// measure reports the costs of the process during work.
func (n *node) measure(o order, r *report, work func() error) error {
	return n.profile(o.Phase+".cpu", pprof.StartCPUProfile, func() error {
		defer pprof.StopCPUProfile() // before the file is closed
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		begin, cpu := time.Now(), rusage.CPU()
		if err := work(); err != nil {
			return err
		}
		r.Took, r.CPU = time.Since(begin), rusage.CPU()-cpu
		runtime.ReadMemStats(&after)
		r.Allocated, r.Live = int64(after.TotalAlloc-before.TotalAlloc), n.live()
		return nil
	})
}

// profile calls begin with the file of a profile, if profiles are wanted, and then work.
func (n *node) profile(name string, begin func(io.Writer) error, work func() error) error {
	if n.Profiles == "" {
		return work()
	}
	file, err := os.Create(filepath.Join(n.Profiles, n.Library+"-"+name))
	if err != nil {
		return fmt.Errorf("-profiles: %w", err)
	}
	return errors.Join(begin(file), work(), file.Close())
}

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // a sync.Pool releases its content in the second collection
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	return int64(memory.HeapAlloc)
}

// join starts the node, and waits until it has all members with their state, or for the limit.
func (n *node) join(ctx context.Context, limit time.Duration, r *report) error {
	begin := time.Now()
	waiting, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := n.start(ctx, waiting); waiting.Err() != nil && n.hearsay != nil {
		return nil
	} else if err != nil {
		return err
	}
	r.Joined, r.LiveWhenJoined, r.StatesWhenJoined = time.Since(begin), n.live(), n.states()
	if r.LiveWhenJoined == n.Size && r.StatesWhenJoined == n.Size {
		r.Complete = r.Joined
	}
	for r.Complete == 0 && waiting.Err() == nil {
		time.Sleep(50 * time.Millisecond)
		if now := time.Since(begin); n.live() == n.Size && n.states() == n.Size {
			r.Complete = now
		}
	}
	return nil
}

// start returns when the library reports the join, or when waiting ends.
func (n *node) start(ctx, waiting context.Context) (err error) {
	if n.Library == nameHearsay {
		n.hearsay, err = hearsay.Start(ctx, hearsay.Config{
			Logger: slog.New(slog.DiscardHandler),
			NodeID: nodeID, Cluster: clusterName, Seeds: []string{n.Seed.String()},
			Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true},
		})
		if err != nil {
			return err
		}
		return n.hearsay.WaitJoined(waiting)
	}
	cfg := memberlist.DefaultLANConfig()
	cfg.Name, cfg.BindAddr, cfg.BindPort, cfg.LogOutput = nodeID, "127.0.0.1", 0, io.Discard
	if n.memberlist, err = memberlist.Create(cfg); err != nil {
		return err
	}
	_, err = n.memberlist.Join([]string{n.Seed.String()})
	return err
}

// live returns the number of live members, without the node.
func (n *node) live() int {
	if n.hearsay != nil {
		return n.hearsay.View().Len() - 1
	}
	return n.memberlist.NumMembers() - 1
}

// states returns the number of live members whose state the node has.
func (n *node) states() (count int) {
	add := func(bytes int) {
		if bytes == stateBytes {
			count++
		}
	}
	if n.hearsay != nil {
		for m := range n.hearsay.View().Members() {
			if state, ok := n.hearsay.Metadata().Of(m.ID); ok { // View would keep the message
				add(len(state.Labels[label]))
			}
		}
		return count
	}
	for _, m := range n.memberlist.Members() {
		add(len(m.Meta))
	}
	return count
}
