package quorum

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// holdAll makes a process the holder of all locks of a set.
func (w *world) holdAll(p *process, slots int) locks.Set {
	w.t.Helper()
	set, err := locks.Of(p.Group).Open("values", slots)
	w.must(err)
	set.Want(bytes.Repeat([]byte{0xff}, slots/8))
	w.until("the locks", func() bool { return set.Token(0) != 0 && set.Token(slots-1) != 0 }, repairLimit)
	return set
}

// forSlots runs a function for all slots at once.
func (w *world) forSlots(p *process, slots int, do func(ctx context.Context, slot int) error) {
	w.t.Helper()
	left := slots
	for slot := range slots {
		p.node.Go(func() {
			if err := do(context.Background(), slot); err != nil {
				w.t.Errorf("slot %d: %v", slot, err)
			}
			left--
		})
	}
	w.until("all slots", func() bool { return left == 0 }, repairLimit)
}

func TestValuesOutliveLeaderHolderAndSnapshots(t *testing.T) {
	testenv.Slow(t)
	const slots = 2 * maxAccesses
	valueOf := func(slot int) []byte { return fmt.Appendf(nil, "%200d", slot) }
	scenario(t, setup{nodes: 4}, func(w *world) {
		leader := w.leader().node
		others := w.others(leader)
		first := w.processes[others[0]]
		set := w.holdAll(first, slots)
		leader.Crash()
		w.forSlots(first, slots, func(ctx context.Context, slot int) error {
			token := set.Token(slot)
			return errors.Join(set.Write(ctx, slot, token, 2, valueOf(slot)), set.Write(ctx, slot, token, 1, []byte("late")))
		})
		w.wantVoters(3) // a change of voters makes a snapshot
		each(others, (*sim.Node).Restart)
		w.wantVoters(3)
		second := w.processes[others[1]]
		set = w.holdAll(second, slots)
		w.forSlots(second, slots, func(ctx context.Context, slot int) error {
			got, err := set.Read(ctx, slot, set.Token(slot))
			if err == nil && !bytes.Equal(got.Data, valueOf(slot)) {
				err = fmt.Errorf("got %q", got.Data)
			}
			return err
		})
	})
}

func TestFormerHolderNeitherReadsNorWrites(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		first, second := w.running()[0], w.running()[1]
		former := w.holdAll(first, 8)
		token := former.Token(0)
		former.Want(nil)
		set := w.holdAll(second, 8)
		w.wantError(w.on(first.node, func(context.Context) error {
			return former.Write(first.node.Context(5*time.Second), 0, token, 1, []byte("late"))
		}), "deadline")
		w.wantError(w.on(first.node, func(context.Context) error {
			_, err := former.Read(first.node.Context(5*time.Second), 0, token)
			return err
		}), "deadline")
		w.must(w.on(second.node, func(ctx context.Context) error {
			got, err := set.Read(ctx, 0, set.Token(0))
			if len(got.Data) > 0 {
				w.t.Errorf("got %q", got.Data)
			}
			return err
		}))
	})
}

func TestManyValuesCrossADistantLossyLink(t *testing.T) {
	testenv.Slow(t)
	const (
		slots, size = 512, 128
		// The limit is twice the worst time of 200 seeds.
		limit = 3 * time.Minute
	)
	scenario(t, setup{nodes: 3, link: sim.Link{Latency: 150 * time.Millisecond, Loss: 0.1}}, func(w *world) {
		p := w.processes[w.others(w.leader().node)[0]]
		set, written := w.holdAll(p, slots), 0
		for slot := range slots {
			p.node.Go(func() {
				if set.Write(context.Background(), slot, set.Token(slot), 1, make([]byte, size)) == nil {
					written++
				}
			})
		}
		w.until("all writes", func() bool { return written == slots }, limit)
	})
}
