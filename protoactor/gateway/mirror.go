package gateway

import (
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/asynkron/protoactor-go/cluster"

	"github.com/hearsay-gossip/hearsay"
	protoactorv1 "github.com/hearsay-gossip/hearsay/protoactor/gateway/internal/gen/hearsay/protoactor/v1"
)

// mirror writes what a gateway hears into the replicated state of its node. It stores nothing itself, so the state
// budget limits its memory. It is not safe for concurrent use.
type mirror struct {
	self    string
	replica *protoactorv1.MirrorReplica
}

// merge writes those values of a member that belong to the application and are new. It returns the last error.
func (m mirror) merge(member string, values map[string]*cluster.GossipKeyValue) (err error) {
	for key, heard := range values {
		if isReserved(key) || heard.GetValue() == nil {
			continue
		}
		mirrored := mirrorKey(member, key)
		known := m.sequence(mirrored)
		if heard.SequenceNumber <= known {
			continue
		}
		refusal := m.replica.SetValuesEntry(mirrored, &protoactorv1.Entry{Sequence: heard.SequenceNumber, Value: toWire(heard.Value)})
		if refusal == nil {
			continue
		}
		if known > 0 { // readers must not take the older value for the present one
			refusal = errors.Join(refusal, m.replica.SetValuesEntry(mirrored, &protoactorv1.Entry{Sequence: heard.SequenceNumber}))
		}
		err = fmt.Errorf("key %.100q: %w", key, refusal)
	}
	return err
}

// sequence returns the number of a value in the mirror, or 0.
func (m mirror) sequence(mirrored string) (number int64) {
	m.replica.View(m.self, func(own *protoactorv1.Mirror) {
		if e := own.Values[mirrored]; e != nil {
			number = e.Sequence
		}
	})
	return number
}

// remove removes the values of a member. A node that has ended has none.
func (m mirror) remove(member string) error {
	prefix := mirrorKey(member, "")
	err := m.replica.Update(func(own *protoactorv1.Mirror) {
		maps.DeleteFunc(own.Values, func(key string, _ *protoactorv1.Entry) bool { return strings.HasPrefix(key, prefix) })
	})
	if errors.Is(err, hearsay.ErrClosed) {
		return nil
	}
	return err
}
