package gateway

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"maps"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hearsay-gossip/hearsay"
	protoactorv1 "github.com/hearsay-gossip/hearsay/protoactor/gateway/internal/gen/hearsay/protoactor/v1"
	"github.com/hearsay-gossip/hearsay/protoactor/internal/system"
	"github.com/hearsay-gossip/hearsay/wire"
)

// MemberPrefix precedes the node ID in the name under which actor systems see the values of a member of hearsay.
const MemberPrefix = "hearsay/"

// maxKey is the length of the longest key in bytes: state.MaxKeyBytes without the prefix of the mirror.
const maxKey = 80

// State is the part of a node's member state that gateways share with actor systems. It is safe for concurrent use.
type State struct {
	node *hearsay.Node
	// Gateways only read published, and only they write mirror. So no value returns to where it came from.
	published *protoactorv1.PublishedReplica
	mirror    *protoactorv1.MirrorReplica

	mu sync.Mutex
	// sequence is the number of the last value that this node has set.
	sequence int64
}

// Open returns the state of a node, which may be an observer. It needs no gateway on this node, and no certificate.
// The second call for a node returns an error that matches hearsay.ErrOpen.
func Open(node *hearsay.Node) (*State, error) {
	if node == nil {
		return nil, errors.New("gateway: no node: pass the result of hearsay.Start to gateway.Open")
	}
	published, err := hearsay.Attach(node, protoactorv1.NewPublishedReplica())
	if err != nil {
		return nil, fmt.Errorf("gateway: %w", system.Cause(err))
	}
	mirror, err := hearsay.Attach(node, protoactorv1.NewMirrorReplica())
	if err != nil {
		return nil, fmt.Errorf("gateway: %w", system.Cause(err))
	}
	return &State{node: node, published: published, mirror: mirror}, nil
}

// isReserved reports whether protoactor-go decides with a key who is a member.
func isReserved(key string) bool {
	return key == cluster.HeartbeatKey || key == cluster.TopologyKey || key == cluster.GracefullyLeftKey
}

// Set publishes a value of this node for the actor systems. It fails for protoactor-go's own keys "heartbeat",
// "topology" and "left", beyond the limits of this package, and as the setters of a replica do.
func (s *State) Set(key string, value proto.Message) error {
	switch {
	case isReserved(key):
		return fmt.Errorf("gateway: the key %q belongs to protoactor-go: choose another one", key)
	case len(key) > maxKey:
		return fmt.Errorf("gateway: the key %q has more than %d bytes: choose a shorter one", key, maxKey)
	}
	packed, err := anypb.New(value)
	if err != nil {
		return fmt.Errorf("gateway: key %q: %w", key, system.Cause(err))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// Actor systems accept only greater numbers, also after a restart of this node. Its generation would not do: that
	// starts again when the cluster has forgotten the node, and actor systems forget nothing.
	s.sequence = max(s.sequence+1, time.Now().UnixMicro())
	if err := s.published.SetValuesEntry(key, &protoactorv1.Entry{Sequence: s.sequence, Value: toWire(packed)}); err != nil {
		return fmt.Errorf("gateway: key %q: %w", key, system.Cause(err))
	}
	return nil
}

// Remove removes a value of this node from hearsay. Actor systems keep it: to tell them, set a value that means "none".
func (s *State) Remove(key string) error {
	if err := s.published.RemoveValuesEntry(key); err != nil {
		return fmt.Errorf("gateway: key %q: %w", key, system.Cause(err))
	}
	return nil
}

// Get returns the values that actor systems have set for a key, by the node IDs of their members. It has those of
// available members only, and none while no gateway runs. The caller may change the result.
func (s *State) Get(key string) map[string]*anypb.Any {
	members := make(map[string]string) // by their keys in a mirror
	for m := range s.node.Members() {
		members[mirrorKey(m.ID, key)] = m.ID
	}
	values, sequences := make(map[string]*anypb.Any), make(map[string]int64)
	for _, id := range members {
		s.mirror.View(id, func(mirror *protoactorv1.Mirror) {
			if len(mirror.Values) == 0 {
				return // most members are no gateways
			}
			for mirrored, member := range members {
				e := mirror.Values[mirrored]
				if e == nil || e.Sequence < sequences[member] {
					continue
				}
				if e.Value != nil {
					values[member] = fromWire(e.Value)
				} else if e.Sequence > sequences[member] {
					delete(values, member)
				}
				sequences[member] = e.Sequence
			}
		})
	}
	return values
}

// Watch returns an iterator that yields the result of Get immediately and after each change, until ctx is done or
// the node stops. A slow consumer skips to the latest values. Do not modify them.
func (s *State) Watch(ctx context.Context, key string) iter.Seq[map[string]*anypb.Any] {
	return func(yield func(map[string]*anypb.Any) bool) {
		changes, err := system.Rosters(ctx, s.node, s.mirror)
		if err != nil {
			return // the node has ended
		}
		var last map[string]*anypb.Any
		for range changes {
			values := s.Get(key)
			if last != nil && maps.EqualFunc(values, last, func(a, b *anypb.Any) bool { return proto.Equal(a, b) }) {
				continue
			}
			last = values
			if !yield(values) {
				return
			}
		}
	}
}

// mirrorKey returns the key of a member's value in a mirror. A node ID itself could take two thirds of a key.
func mirrorKey(member, key string) string {
	sum := sha256.Sum256([]byte(member))
	return hex.EncodeToString(sum[:8]) + key
}

func toWire(a *anypb.Any) *wire.Any { return &wire.Any{TypeURL: a.TypeUrl, Value: a.Value} }

func fromWire(a *wire.Any) *anypb.Any {
	return &anypb.Any{TypeUrl: a.TypeURL, Value: bytes.Clone(a.Value)}
}
