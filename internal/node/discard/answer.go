package discard

import (
	"context"
	"slices"
	"sync"

	discardv1 "github.com/hearsay-gossip/hearsay/internal/node/discard/gen/hearsay/discard/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
)

// Method takes a discardv1.Question, and returns a discardv1.Answer.
const Method = methods.PrivatePrefix + "discard.v1/ask"

// Part adds what one part of a node knows about the volumes of some members to an answer. It must not wait for other members.
type Part func(members []string, answer *discardv1.Answer)

// responder has the parts of one node.
type responder struct {
	witness witness

	mu    sync.Mutex
	parts []*Part
}

// AddPart makes a node answer with a part, until remove is called.
func AddPart(host nodeapi.Host, node nodeapi.Scheduler, part Part) (remove func()) {
	m, hasMachine := host.(*nodecore.Machine)
	if !hasMachine {
		return func() {}
	}
	first := &responder{witness: witness{machine: m}}
	r := nodeapi.Register(m, first)
	r.mu.Lock()
	r.parts = append(r.parts, &part)
	r.mu.Unlock()
	if r == first {
		r.witness.start(node)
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
	answer := discardv1.Answer{Sightings: r.witness.sightings(question.Members)}
	for _, part := range parts {
		(*part)(question.Members, &answer)
	}
	return answer.AppendTo(nil), nil
}
