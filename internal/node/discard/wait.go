package discard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	discardv1 "github.com/hearsay-gossip/hearsay/internal/node/discard/gen/hearsay/discard/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership"
)

const (
	// MaxMembers limits the members of one question.
	MaxMembers = 1000
	// The pause between two rounds of calls doubles from firstPause to lastPause.
	firstPause = 50 * time.Millisecond
	lastPause  = time.Second
)

// roundTimeout returns the time for which a node waits for the answers to one call.
func roundTimeout(m *nodecore.Machine) time.Duration { return 3 * max(m.ProbeInterval(), time.Second) }

// CheckMembers returns an error if a question could never be answered.
func CheckMembers(members []string) error {
	if len(members) == 0 || len(members) > MaxMembers {
		return fmt.Errorf("%d members are named: give the node IDs of 1 to %d members that have stopped", len(members), MaxMembers)
	}
	for _, id := range members {
		if id == "" || len(id) > records.MaxIDBytes {
			return fmt.Errorf("%.70q is no node ID: one has 1 to %d bytes", id, records.MaxIDBytes)
		}
	}
	return nil
}

// Wait is hearsay.WaitSafeToDiscard. node is the node of m.
func Wait(ctx context.Context, m *nodecore.Machine, node nodeapi.Scheduler, members, abandoned []string) error {
	if err := CheckMembers(members); err != nil {
		return err
	}
	var reason error
	for pause := firstPause; ; pause = min(2*pause, lastPause) {
		err := ask(ctx, m, node, members, abandoned)
		if err == nil || errors.Is(err, membership.ErrObserver) {
			return err
		}
		if reason == nil || ctx.Err() == nil { // a round that ctx has cut short says less than the one before
			reason = err
		}
		if err := nodeapi.Sleep(ctx, node, pause); err != nil {
			return fmt.Errorf("%w: keep the volumes: %v", errortext.Cause(err), reason) // the reason may end with a flag to copy
		}
	}
}

// ask calls all members once, and returns the reason to keep the volumes, or nil.
func ask(ctx context.Context, m *nodecore.Machine, node nodeapi.Scheduler, members, abandoned []string) error {
	view := m.View()
	if view.Freshness == membership.FreshnessPending {
		return errors.New("this member does not know its cluster yet")
	}
	ctx, cancel := node.WithTimeout(ctx, roundTimeout(m))
	defer cancel()
	question := discardv1.Question{Members: members}
	responses, err := m.Call(ctx, Method, question.AppendTo(nil), methods.Everybody)
	if len(responses) == 0 && err != nil {
		return err
	}
	var own discardv1.Answer
	for _, id := range members {
		own.Sightings = append(own.Sightings, sightingIn(m, m.View(), id))
	}
	e := evidence{
		members:       members,
		answers:       []discardv1.Answer{own},
		isViewCurrent: view.Freshness == membership.FreshnessCurrent,
		abandoned:     abandoned,
	}
	for _, r := range responses {
		var answer discardv1.Answer
		switch {
		case errors.Is(r.Err, methods.ErrNoHandler) && !m.StoresData(r.Member): // it is starting, or runs 0.6 without a part
		case r.Err != nil || answer.Unmarshal(r.Response) != nil || len(answer.Sightings) != len(members):
			e.silent = append(e.silent, r.Member)
		default:
			e.answers = append(e.answers, answer)
		}
	}
	return e.judge()
}
