package membership

import (
	"cmp"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/state"
)

// stateEndBytes is the size of the field StateDelta.End.
const stateEndBytes = 2

// addState appends a delta that fits into the room. Values are shared, not copied.
func (d *draft) addState(delta *state.Delta) {
	d.room -= delta.Size() + stateEndBytes
	k := len(d.stateDeltas)
	d.stateDeltas = slices.Grow(d.stateDeltas, 1)[:k+1] // with the memory of an earlier delta
	encodeState(&d.stateDeltas[k], delta)
	d.envelope.State = d.stateDeltas
}

// encodeState converts a delta to its wire form in dst. Values are shared.
func encodeState(dst *hearsayv1.StateDelta, delta *state.Delta) {
	kind := delta.Type()
	changes := dst.Changes[:0]
	for i := range delta.Changes {
		ch := &delta.Changes[i]
		changes = slices.Grow(changes, 1)[:i+1]
		key := append(changes[i].Key[:0], ch.Key...)
		changes[i] = hearsayv1.Change{
			Field: ch.Field, Key: key, Version: ch.Version,
			ContentKind: hearsayv1.ChangeContentValue, Value: ch.Value,
			Priority: uint32(ch.Priority), DropAfter: ch.DropAfter, Offset: ch.Offset, TotalSize: ch.TotalSize,
		}
		if ch.Deleted {
			changes[i].ContentKind, changes[i].Value, changes[i].Deleted = hearsayv1.ChangeContentDeleted, nil, true
		}
		if ch.Type != kind {
			changes[i].Type = ch.Type
		}
	}
	*dst = hearsayv1.StateDelta{
		Owner: delta.Owner, Generation: delta.Generation, Type: kind,
		From: delta.From, To: delta.To, GCVersion: delta.GCVersion, Latest: delta.LatestVersion, Changes: changes,
	}
}

// decodeState converts a delta from its wire form to dst. Values are shared.
func decodeState(dst *state.Delta, delta *hearsayv1.StateDelta) {
	*dst = state.Delta{
		Owner: delta.Owner, Generation: delta.Generation,
		From: delta.From, To: delta.To, GCVersion: delta.GCVersion, LatestVersion: delta.Latest, Changes: dst.Changes[:0],
	}
	for i := range delta.Changes {
		ch := &delta.Changes[i]
		dst.Changes = append(dst.Changes, state.Change{
			Slot:    state.Slot{Type: cmp.Or(ch.Type, delta.Type), Field: ch.Field, Key: string(ch.Key)},
			Version: ch.Version, Value: ch.Value, Deleted: ch.ContentKind == hearsayv1.ChangeContentDeleted,
			Priority: state.Priority(ch.Priority), DropAfter: ch.DropAfter, Offset: ch.Offset, TotalSize: ch.TotalSize,
		})
	}
}

// stateRequest converts a request from its wire form.
func stateRequest(w *hearsayv1.StateRequest) state.Request {
	return state.Request{
		From: w.From, GCVersion: w.GCVersion, Until: w.Until,
		PartVersion: w.PartVersion, PartOffset: w.PartOffset, Continuing: w.Continuing,
	}
}
