package clusterstate

import (
	"sync"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

// schemas has what a store has learned from the handles that the program has created. Of two versions of a message, the later
// one counts.
type schemas struct {
	mu sync.Mutex
	// sets has the encoded FileDescriptorSet of each message by its full name. It is empty for code of release 0.3.
	sets   map[string]string
	fields map[ledger.Field]*audit
}

// Describe is for generated code. It takes the results of the message's ProtoDescriptor, with which tools show the state by
// field names.
func (b *Binding) Describe(set, name string) *Binding {
	s := &b.store.schemas
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sets == nil {
		s.sets = map[string]string{}
	}
	if set != "" || s.sets[name] == "" {
		s.sets[name] = set
	}
	return b
}

// addField notes a field for which the program has a handle.
func (s *schemas) addField(id ledger.Field, name string, own shape, decodes func(*ledger.Entry) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fields == nil {
		s.fields = map[ledger.Field]*audit{}
	}
	if known := s.fields[id]; known == nil || known.shape != own {
		s.fields[id] = &audit{id: id, name: name, shape: own, decodes: decodes, snapshot: new(ledger.Snapshot), odd: map[string][]oddity{}, counts: map[oddity]int{}}
	}
}
