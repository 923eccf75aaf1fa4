package discard

import (
	"context"
	"slices"
	"sync"

	discardv1 "github.com/hearsay-gossip/hearsay/internal/node/discard/gen/hearsay/discard/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/membership"
)

// Method takes a discardv1.Question, and returns a discardv1.Answer.
const Method = methods.PrivatePrefix + "discard.v1/ask"

// Part adds what one part of a node knows about the volumes of some members to an answer. It must not wait for other members.
type Part func(members []string, answer *discardv1.Answer)

// responder has the parts of one node.
type responder struct {
	machine *nodecore.Machine

	mu    sync.Mutex
	parts []*Part
}

// AddPart makes a node answer with a part, until remove is called. m may be nil, as for a mock.
func AddPart(m *nodecore.Machine, part Part) (remove func()) {
	if m == nil {
		return func() {}
	}
	first := &responder{machine: m}
	r := nodecore.Register(m, first)
	r.mu.Lock()
	r.parts = append(r.parts, &part)
	r.mu.Unlock()
	if r == first {
		_ = m.HandleCalls(methods.Signature{Name: Method}, r.handle) // it fails on an observer, and after the end of the node
	}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.parts = slices.DeleteFunc(r.parts, func(other *Part) bool { return other == &part })
	}
}

func (r *responder) handle(_ context.Context, request []byte) ([]byte, error) {
	var question discardv1.Question
	if err := question.Unmarshal(request); err != nil {
		return nil, err
	}
	if err := CheckMembers(question.Members); err != nil {
		return nil, err
	}
	r.mu.Lock()
	parts := slices.Clone(r.parts)
	r.mu.Unlock()
	answer := discardv1.Answer{Sightings: sightings(r.machine, question.Members)}
	for _, part := range parts {
		(*part)(question.Members, &answer)
	}
	return answer.AppendTo(nil), nil
}

// sightings returns what the view of a node says about some members.
func sightings(m *nodecore.Machine, members []string) (all []discardv1.Sighting) {
	view := m.View()
	for _, id := range members {
		member, isKnown := view.Get(id)
		s := discardv1.Sighting{Generation: uint64(member.Generation)}
		switch {
		case !isKnown:
			s.Fate = discardv1.FateUnknown
		case member.Status.Live() || member.Returning:
			s.Fate = discardv1.FateRunning
		case member.Status != membership.StatusRemoved || !m.LeftInOrder(view, id):
			s.Fate = discardv1.FateVanished
		case m.LeftWithState(view, id):
			s.Fate = discardv1.FateLeftWithState
		default:
			s.Fate = discardv1.FateLeft
		}
		all = append(all, s)
	}
	return all
}
