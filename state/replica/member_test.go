package replica_test

import (
	"strconv"
	"testing"

	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/state/replica"
	"github.com/hearsay-gossip/hearsay/wire"
)

// TestEncodedMemberEqualsDecodedOne feeds two replicas alike. View makes one of them decode the member after each
// update. The other one is read only now and then.
func TestEncodedMemberEqualsDecodedOne(t *testing.T) {
	property.Check(t, func(rt *rapid.T) {
		hosts := [2]*host{attached(t), attached(t)}
		var next [2]func() (hearsayv1.MetadataChange, bool)
		for i, h := range hosts {
			var stop func()
			next[i], stop = h.replica.Follow()
			defer stop()
		}
		owner, sent := hearsayv1.NewMetadataReplica(), uint64(0)
		statuses := rapid.SampledFrom([]replica.UpdateKind{replica.Alive, replica.Alive, replica.Died, replica.Hidden, replica.Reset})
		for range rapid.IntRange(1, 40).Draw(rt, "steps") {
			key := strconv.Itoa(rapid.IntRange(0, 11).Draw(rt, "key"))
			step := rapid.IntRange(0, 15).Draw(rt, "step")
			switch step {
			case 0, 1:
				status := statuses.Draw(rt, "status")
				hosts[0].show(status, "b")
				hosts[1].show(status, "b")
			case 2:
				hosts[0].replica.View("b", func(*hearsayv1.Metadata) {})
			case 3:
				_ = owner.RemoveLabelsEntry(key)
			case 4:
				_ = owner.SetHealth(hearsayv1.NodeHealth(len(key)))
			case 5, 6:
				_ = owner.SetVersion(key)
			default:
				_ = owner.SetLabelsEntry(key, strconv.Itoa(step))
			}
			d, _ := owner.DeltaSince(sent)
			for _, ch := range d.Changes {
				if ch.Version <= sent {
					continue
				}
				if step == 6 {
					ch = state.Change{Slot: ch.Slot, Version: ch.Version, Value: ch.Value[:len(ch.Value)-1]} // cannot be decoded
				}
				hosts[0].feed("b", ch)
				hosts[1].feed("b", ch)
			}
			sent = owner.Version()
			hosts[1].replica.View("b", func(*hearsayv1.Metadata) {})
			got, isKnown := hosts[0].replica.Of("b")
			if want, ok := hosts[1].replica.Of("b"); isKnown != ok || ok && !got.Equal(want) {
				rt.Fatalf("the message is %v, want %v", got, want)
			}
			for hasMore := true; hasMore; {
				got, ok := next[0]()
				var want hearsayv1.MetadataChange
				if want, hasMore = next[1](); ok != hasMore || ok && line(got) != line(want) {
					rt.Fatalf("the change is %+v, want %+v", got, want)
				}
			}
		}
	})
}

func TestMemberThatNobodyHasReadKeepsToMaxItems(t *testing.T) {
	const maxItems = 2
	type keys map[string]bool
	r := replica.New[keys, uint32](&replica.Type[keys]{
		Name: "keys", Fields: []replica.Field{{Number: 1, Slot: 1, KeyTag: 0x0a, MaxItems: maxItems}},
		Apply: func(m *keys, ch *state.Change) error {
			switch {
			case ch.Deleted:
				delete(*m, ch.Key)
			case len(*m) == maxItems:
				return wire.ErrLimit
			case *m == nil:
				*m = keys{ch.Key: true}
			default:
				(*m)[ch.Key] = true
			}
			return nil
		},
	})
	next, stop := r.Follow()
	defer stop()
	for i := range maxItems + 1 {
		ch := state.Change{Slot: state.Slot{Field: 1, Key: strconv.Itoa(i)}, Version: uint64(i + 1), Value: []byte{0}}
		r.Feed([]replica.Update{{Member: "b", Change: ch}})
		if _, isShown := next(); isShown != (i < maxItems) {
			t.Errorf("entry %d is shown: %v", i+1, isShown)
		}
	}
}
