package clusterstate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/wire"
)

// All makes [Store.Wait] wait for every participant that is running when it is called, unless that participant stops.
// This includes members that are delaying their return after an outage.
const All = -1

const (
	// firstRound is the time after which Wait replaces the members that have not answered. It doubles up to lastRound.
	firstRound = time.Second
	lastRound  = 8 * time.Second
	// roundPause is the time between two rounds, as a part of the length of the first.
	roundPause = 20
)

// Wait blocks until the given number of members have received all earlier writes of this store and saved them to their
// files, if they have any. This member counts, so 1 waits only for the local file. A confirmed write survives as long
// as one of those processes or files does. Give ctx a timeout.
//
// [All] also waits for the node's view to be current. It skips members that this view shows as dead, even though they
// may be running on the other side of a partition. Members without an open store never count.
//
// The error matches [ErrTooFew], [ErrUnconfirmed], [ErrFile], [ErrNotLoaded] or hearsay.ErrClosed, and names the
// missing members. The writes are not rolled back, and continue to replicate.
func (s *Store) Wait(ctx context.Context, members int) error {
	if members < 1 && members != All {
		return fmt.Errorf("clusterstate: cannot wait for %d members: give at least 1, or clusterstate.All", members)
	}
	p, err := s.newPoll(members)
	if err != nil {
		return wrap(err)
	}
	own := s.requestSync()
	if members == All {
		err = p.runForAll(ctx)
	} else {
		err = p.run(ctx)
	}
	if fileErr := s.awaitSync(ctx, own); err == nil || errors.Is(fileErr, ErrFile) {
		if err = fileErr; err != nil && !errors.Is(err, ErrFile) && ctx.Err() != nil {
			err = fmt.Errorf("%w: the local file has not been written yet: %w", ErrUnconfirmed, err)
		}
	}
	return wrap(err)
}

// poll collects the confirmations of one Wait.
type poll struct {
	store *Store
	write clusterstatev1.Write
	// changes is the result of Ledger.Changes after that write.
	changes uint64
	// members is the argument of Wait. For All, awaited has the other participants of a current view.
	members   int
	awaited   []string
	confirmed map[string]bool
	// failures counts the rounds in which a member has not confirmed, and causes has the best reason.
	failures map[string]int
	causes   map[string]error
}

func (s *Store) newPoll(members int) (*poll, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkWritable(); err != nil {
		return nil, err
	}
	defer s.settle()
	if s.hasSkipped {
		if err := s.apply(nil); err != nil { // who has this write has all that the store has seen
			return nil, err
		}
	}
	p := &poll{store: s, members: members, confirmed: map[string]bool{}, failures: map[string]int{}, causes: map[string]error{}}
	p.write.CopyFrom(&s.last)
	p.changes = s.custody.written
	s.readParticipants()
	return p, nil
}

// runForAll begins anew whenever the view is not current: the members that it lacks then may well run.
func (p *poll) runForAll(ctx context.Context) error {
	s := p.store
	for {
		err := s.await(ctx, func() (bool, error) {
			if s.isViewCurrent() {
				p.awaited = slices.Sorted(maps.Keys(s.participants))
			}
			return s.isViewCurrent(), nil
		})
		switch {
		case err != nil && ctx.Err() != nil:
			return fmt.Errorf("%w, but continue to replicate (%w): %w", ErrUnconfirmed, err, errViewNotCurrent)
		case err != nil:
			return err
		}
		if err := p.run(ctx); !errors.Is(err, errViewNotCurrent) {
			return err
		}
	}
}

func (p *poll) run(ctx context.Context) error {
	node := p.store.node
	for round, asked := time.Duration(0), []string(nil); ; round = min(max(2*round, firstRound), lastRound) {
		if round > 0 && !p.ask(ctx, asked, round) {
			pause, cancel := node.WithTimeout(ctx, round/roundPause)
			_ = node.WaitSignal(pause, nil)
			cancel()
		}
		next, err := p.choose()
		if len(next) == 0 {
			return err
		}
		if ctx.Err() != nil {
			return p.unconfirmed(next, context.Cause(ctx))
		}
		asked = next
	}
}

// choose returns the members for the next round: those that have failed least, and among them neighbours. Without any,
// the poll is over.
func (p *poll) choose() ([]string, error) {
	s := p.store
	s.mu.Lock()
	defer s.mu.Unlock()
	isSettled := func(id string) bool { return p.confirmed[id] || s.participants[id].writer == 0 }
	if len(p.confirmed) > 0 {
		s.custody.shared = max(s.custody.shared, p.changes)
	}
	need := p.members - 1 - len(p.confirmed)
	if p.members == All {
		p.awaited = slices.DeleteFunc(p.awaited, isSettled)
		need = len(p.awaited)
	}
	switch ended := cmp.Or(s.ended, s.node.Err()); {
	case p.members == All && !s.isViewCurrent():
		return nil, errViewNotCurrent
	case need == 0:
		return nil, nil
	case ended != nil:
		return nil, ended
	case p.members == All:
		return p.awaited, nil
	}
	var ids []string
	for _, n := range s.neighbours {
		if !isSettled(n.id) && n.problem == nil && p.failures[n.id] == 0 {
			ids = append(ids, n.id)
		}
	}
	if len(ids) < need {
		neighbours := ids
		for _, id := range slices.Sorted(maps.Keys(s.participants)) {
			if !isSettled(id) && !slices.Contains(neighbours, id) {
				ids = append(ids, id)
			}
		}
		slices.SortStableFunc(ids, func(a, b string) int { return cmp.Compare(p.failures[a], p.failures[b]) })
	}
	if count := 1 + len(p.confirmed) + len(ids); count < p.members {
		return nil, fmt.Errorf("%w: %d must have the writes, but only %d can, this one included: wait for fewer, or start more",
			ErrTooFew, p.members, count)
	}
	return ids[:need], nil
}

// ask calls some members, and reports whether all have confirmed.
func (p *poll) ask(ctx context.Context, ids []string, timeout time.Duration) bool {
	node := p.store.node
	round, cancel := node.WithTimeout(ctx, timeout)
	defer cancel()
	answers, err := confirmMethod.CallEach(round, node, ids, &p.write)
	for _, a := range answers {
		if a.Err == nil {
			p.confirmed[a.Member] = true
		} else {
			p.failures[a.Member]++
			if p.causes[a.Member] == nil || ctx.Err() == nil {
				p.causes[a.Member] = a.Err
			}
		}
	}
	return err == nil
}

// unconfirmed returns the error after the end of the context. It names the members that have failed, and the next ones.
func (p *poll) unconfirmed(next []string, cause error) error {
	missing := slices.Clone(next)
	if p.members != All {
		missing = slices.AppendSeq(missing, maps.Keys(p.causes))
	}
	slices.Sort(missing)
	var answers []hearsay.Answer[struct{}]
	for _, id := range slices.Compact(missing) {
		if !p.confirmed[id] {
			answers = append(answers, hearsay.Answer[struct{}]{Member: id, Err: cmp.Or(p.causes[id], errNotAsked)})
		}
	}
	has := 1 + len(p.confirmed)
	return fmt.Errorf("%w by %d of %d members, but continue to replicate (%w): %v", ErrUnconfirmed, len(next), has+len(next), cause, methods.Join(answers))
}

var errNotAsked = errors.New("no time was left to ask the member")

// handleConfirm answers when the store has seen a write, and has it in its file.
func (s *Store) handleConfirm(ctx context.Context, write *clusterstatev1.Write) (*wire.Empty, error) {
	err := s.await(ctx, func() (bool, error) { return s.hasSeen(write), s.refusal })
	if err != nil {
		return nil, fmt.Errorf("the member has not received the writes: %w", err)
	}
	return nil, s.awaitSync(ctx, s.requestSync())
}

func (s *Store) hasSeen(write *clusterstatev1.Write) bool {
	return s.vetting == nil && s.ledger.Head(write.Writer) >= write.Number
}
