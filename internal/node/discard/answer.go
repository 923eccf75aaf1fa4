package discard

import (
	"context"
	"errors"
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
	// hasHadPart is true from the first AddPart on.
	hasHadPart bool
}

// Serve makes a member answer. Even without a part, it may be the only one to have seen the adverts of a member that has stopped.
func Serve(m *nodecore.Machine) {
	r := nodeapi.Register(m, &responder{witness: witness{machine: m}})
	_ = m.InLoop(func() { m.Methods.HandleBuiltIn(Method, r.handle) }) // a node that has ended answers nothing
}

// AddPart makes a node answer with a part, until remove is called.
func AddPart(host nodeapi.Host, node nodeapi.Scheduler, part Part) (remove func()) {
	r := nodeapi.Library[*responder](host)
	if r == nil { // the node is a mock or an observer
		return func() {}
	}
	r.mu.Lock()
	r.parts = append(r.parts, &part)
	isFirst := !r.hasHadPart
	r.hasHadPart = true
	r.mu.Unlock()
	if isFirst {
		r.witness.start(node)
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
	parts, hasHadPart := slices.Clone(r.parts), r.hasHadPart
	r.mu.Unlock()
	m := r.witness.machine
	if !hasHadPart && m.StoresData(m.View().Self) {
		return nil, errors.New("the member has not opened its stored data yet")
	}
	var answer discardv1.Answer
	if err := m.InLoop(func() { answer.Sightings = r.witness.sightings(question.Members) }); err != nil {
		return nil, err
	}
	for _, part := range parts {
		(*part)(question.Members, &answer)
	}
	return answer.AppendTo(nil), nil
}
