package clusterstate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file implements Store.Wait. Wait sends no data: writes spread in the background. It calls Confirm on other
// participants (members with an open store) with the identity of the latest local write, and each responds once it has
// received and saved that write. Replication is causal, so the member then has all earlier writes too. Wait asks in rounds,
// and turns to other members when some do not respond.

// All makes [Store.Wait] wait for every participant that is running when it is called, unless that participant stops.
// This includes members that are delaying their return after an outage.
const All = -1

const (
	// firstRound is the timeout of the first round. It doubles with each round.
	firstRound = time.Second
	// lastRound is the longest timeout of a round.
	lastRound = 8 * time.Second
	// roundPauseDivisor divides the timeout of a failed round to give the pause that follows it.
	roundPauseDivisor = 20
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
	c, err := s.newConfirmation(members)
	if err != nil {
		return wrap(err)
	}
	own := s.requestSave()
	if members == All {
		err = c.runForAll(ctx)
	} else {
		err = c.run(ctx)
	}
	fileErr := s.awaitSave(ctx, own)
	switch {
	case errors.Is(fileErr, ErrFile):
		return wrap(fileErr)
	case err != nil:
		return wrap(err)
	case fileErr != nil && ctx.Err() != nil:
		return wrap(fmt.Errorf("%w: the local file has not been written yet: %w", ErrUnconfirmed, fileErr))
	}
	return wrap(fileErr)
}

// waitUntilKept is the Wait behind an operator's write. With 0 members, it waits until a crash of this process cannot lose the
// writes: they are in the file, or on another member if there is none. All asks for at least that.
func (s *Store) waitUntilKept(ctx context.Context, members int) error {
	if s.config.File != "" || members > 0 {
		return s.Wait(ctx, cmp.Or(members, 1))
	}
	if err := s.waitForAnotherMember(ctx); err != nil || members == 0 {
		return err
	}
	return s.Wait(ctx, members)
}

// waitForAnotherMember succeeds without one if this is the cluster's only participant, whose state is meant to end with it.
func (s *Store) waitForAnotherMember(ctx context.Context) error {
	if err := s.Wait(ctx, 2); !errors.Is(err, ErrTooFew) {
		return err
	}
	if dead := s.deadParticipants(); len(dead) > 0 {
		return wrap(fmt.Errorf("%w: this member has no file, and shows %s as dead: bring one back, "+
			"forget those that are gone for good, or wait for only 1 member",
			ErrUnconfirmed, strings.Join(dead, ", ")))
	}
	return nil
}

// confirmation is the state of one call of Wait. Only that call uses it. The maps are by member ID.
type confirmation struct {
	store *Store
	write clusterstatev1.Write
	// version is the local ledger's Version after that write.
	version uint64
	// members is the argument of Wait: a number that includes this member, or All.
	members int
	// awaited has, for All, the other participants that have neither confirmed nor stopped.
	awaited   []string
	confirmed map[string]bool
	// failures counts the rounds in which a member was asked and did not confirm.
	failures map[string]int
	// causes has each member's latest error. The end of Wait's context does not overwrite an earlier error.
	causes map[string]error
}

func (s *Store) newConfirmation(members int) (*confirmation, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkOpenAndLoaded(); err != nil {
		return nil, err
	}
	defer s.propagate()
	if s.hasSkipped {
		// A write was skipped, as when MERGE_MAX finds a greater value. The caller then relies on the existing value, which
		// may have arrived after the last local write. So make an empty write: a member that confirms it has everything that
		// this store has seen.
		if err := s.apply(nil); err != nil {
			return nil, err
		}
	}
	c := &confirmation{
		store:     s,
		members:   members,
		confirmed: map[string]bool{},
		failures:  map[string]int{},
		causes:    map[string]error{},
	}
	c.write.CopyFrom(&s.lastWrite)
	// s.loss tracks how far local writes have spread, so that Close can report a loss (store_loss.go). Its field written is
	// the ledger's Version after the latest local write.
	c.version = s.loss.written
	s.readParticipants()
	return c, nil
}

// runForAll waits for every participant. It needs a current view of the membership, and starts over if the view stops being
// current, because such a view may lack running members.
func (c *confirmation) runForAll(ctx context.Context) error {
	s := c.store
	for {
		err := s.await(ctx, func() (bool, error) {
			if s.isViewCurrent() {
				c.awaited = slices.Sorted(maps.Keys(s.participants))
			}
			return s.isViewCurrent(), nil
		})
		switch {
		case err != nil && ctx.Err() != nil:
			return fmt.Errorf("%w, but continue to replicate (%w): %w", ErrUnconfirmed, err, errViewNotCurrent)
		case err != nil:
			return err
		}
		if err := c.run(ctx); !errors.Is(err, errViewNotCurrent) {
			return err
		}
	}
}

// run asks members in rounds until enough have confirmed, that has become impossible, or ctx is done.
func (c *confirmation) run(ctx context.Context) error {
	node := c.store.node
	for timeout := firstRound; ; timeout = min(2*timeout, lastRound) {
		next, err := c.choose()
		if len(next) == 0 {
			return err
		}
		if ctx.Err() != nil {
			return c.unconfirmed(next, context.Cause(ctx))
		}
		if !c.tryConfirm(ctx, next, timeout) {
			pause, cancel := node.WithTimeout(ctx, timeout/roundPauseDivisor)
			_ = node.WaitSignal(pause, nil)
			cancel()
		}
	}
}

// choose returns the members to ask in the next round. It prefers members that have failed least, and among them the sync
// peers, to which this store sends its writes directly. An empty list ends the wait, with the error as its result.
func (c *confirmation) choose() ([]string, error) {
	s := c.store
	s.mu.Lock()
	defer s.mu.Unlock()
	// There is no point in asking a member that has confirmed or is no longer a participant.
	isSettled := func(id string) bool { return c.confirmed[id] || s.participants[id].writer == 0 }
	if len(c.confirmed) > 0 {
		// Another member has the write, so Close need not report it as lost.
		s.loss.shared = max(s.loss.shared, c.version)
	}
	need := c.members - 1 - len(c.confirmed)
	if c.members == All {
		c.awaited = slices.DeleteFunc(c.awaited, isSettled)
		need = len(c.awaited)
	}
	switch ended := cmp.Or(s.closedErr, s.node.Err()); {
	case c.members == All && !s.isViewCurrent():
		return nil, errViewNotCurrent
	case need == 0:
		return nil, nil
	case ended != nil:
		return nil, ended
	case c.members == All:
		return c.awaited, nil
	}
	var ids []string
	for _, peer := range s.peers {
		if !isSettled(peer.id) && peer.problem == nil && c.failures[peer.id] == 0 {
			ids = append(ids, peer.id)
		}
	}
	if len(ids) < need {
		peers := ids
		for _, id := range slices.Sorted(maps.Keys(s.participants)) {
			if !isSettled(id) && !slices.Contains(peers, id) {
				ids = append(ids, id)
			}
		}
		slices.SortStableFunc(ids, func(a, b string) int { return cmp.Compare(c.failures[a], c.failures[b]) })
	}
	if count := 1 + len(c.confirmed) + len(ids); count < c.members {
		return nil, fmt.Errorf("%w: %d must have the writes, but only %d can, this one included: wait for fewer, or start more",
			ErrTooFew, c.members, count)
	}
	return ids[:need], nil
}

// tryConfirm calls some members, and reports whether all have confirmed.
func (c *confirmation) tryConfirm(ctx context.Context, ids []string, timeout time.Duration) bool {
	node := c.store.node
	round, cancel := node.WithTimeout(ctx, timeout)
	defer cancel()
	answers, err := confirmMethod.CallEach(round, node, ids, &c.write)
	for _, a := range answers {
		if a.Err == nil {
			c.confirmed[a.Member] = true
		} else {
			c.failures[a.Member]++
			if c.causes[a.Member] == nil || ctx.Err() == nil {
				c.causes[a.Member] = a.Err
			}
		}
	}
	return err == nil
}

// unconfirmed returns the error for a Wait whose context is done. It names the members that have failed, and the members in
// next, which were still to be asked.
func (c *confirmation) unconfirmed(next []string, cause error) error {
	missing := slices.Clone(next)
	if c.members != All {
		missing = slices.AppendSeq(missing, maps.Keys(c.causes))
	}
	slices.Sort(missing)
	var answers []hearsay.Answer[struct{}]
	for _, id := range slices.Compact(missing) {
		if !c.confirmed[id] {
			answers = append(answers, hearsay.Answer[struct{}]{Member: id, Err: cmp.Or(c.causes[id], errNotAsked)})
		}
	}
	has := 1 + len(c.confirmed)
	return fmt.Errorf("%w by %d of %d members, but continue to replicate (%w): %v",
		ErrUnconfirmed, len(next), has+len(next), cause, methods.Join(answers))
}

var errNotAsked = errors.New("no time was left to ask the member")

// handleConfirm responds once the store has received write, and has saved it if it has a file.
func (s *Store) handleConfirm(ctx context.Context, write *clusterstatev1.Write) (*wire.Empty, error) {
	err := s.await(ctx, func() (bool, error) { return s.hasSeen(write), s.closingErr })
	if err != nil {
		return nil, fmt.Errorf("the member has not received the writes: %w", err)
	}
	err = s.awaitSave(ctx, s.requestSave())
	if errors.Is(err, ErrFile) {
		return nil, methods.WithCode(err, codeCannotSave)
	}
	return nil, err
}

// codeCannotSave is the code of a failed Confirm if the member cannot write its file.
const codeCannotSave = 1

// hasSeen reports whether the store has received write. A file that is still being checked does not count, because it may be
// discarded.
func (s *Store) hasSeen(write *clusterstatev1.Write) bool {
	return !s.isCheckingFile() && s.ledger.Head(write.Writer) >= write.Number
}
