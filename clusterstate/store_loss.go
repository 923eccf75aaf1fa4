package clusterstate

import (
	"errors"
	"fmt"
	"strings"
)

// lossTracker lets Close and Leave tell whether writes are lost when a store without a file stops and no other member takes
// over its state. It records how far the local changes have spread among the participants, the members with an open store.
//
// Its numbers are values of ledger.Ledger.Version, which rises with each change of the local replica. Store.mu protects it.
type lossTracker struct {
	// written is the version after the latest local write, or 0.
	written uint64
	// handedToUs is the version after the latest request from a closing store, whose writes may now exist only here. It
	// returns to 0 once a peer that is not closing has that version.
	handedToUs uint64
	// shared is the highest version that any other member is known to have received.
	shared uint64
	// savedElsewhere is the highest version that a member with a file is known to have received.
	savedElsewhere uint64
	// hasMetOthers is true if there has ever been another participant.
	hasMetOthers bool
	// hasMetFiles is true if there has ever been another participant with a file.
	hasMetFiles bool
}

// noteParticipant records another member. p is the zero value if that member has no open store.
func (t *lossTracker) noteParticipant(p participant) {
	if p.writer != 0 {
		t.hasMetOthers = true
	}
	if p.hasFile() {
		t.hasMetFiles = true
	}
}

func (s *Store) notePeerProgress(peer *syncPeer) {
	delivered := peer.link.Delivered()
	s.loss.shared = max(s.loss.shared, delivered)
	if peer.hasFile {
		s.loss.savedElsewhere = max(s.loss.savedElsewhere, delivered)
	}
	isStaying := peer.isNeeded && !peer.isClosing
	if isStaying && delivered >= s.loss.handedToUs {
		s.loss.handedToUs = 0
	}
}

// noteHandover records a request from the member id, which is closing its store and relies on this store to keep its
// writes.
func (s *Store) noteHandover(id string) {
	s.loss.handedToUs = s.ledger.Version()
	if peer := s.peer(id); peer != nil {
		peer.isClosing = true
	}
}

// checkLossAsLast returns an error if writes are lost because this store closes as the last live participant. A cluster
// without files is meant to lose its state when all members stop. So the error is only for changes that should have reached
// another member or its file, and may not have.
func (s *Store) checkLossAsLast() error {
	c := &s.loss
	// A ledger without writers has never seen a write, and so has nothing to lose.
	switch dead := s.deadParticipants(); {
	case s.ledger.Writers() == 0:
		return nil
	case s.file != nil:
		return s.checkSuccessors()
	case len(dead) > 0:
		return fmt.Errorf("this member has no file, and shows %s as dead", strings.Join(dead, ", "))
	case c.hasMetFiles && c.savedElsewhere < s.ledger.Version():
		return errors.New("this member has no file, and those with one have stopped before it: set data_dir on all members")
	case c.hasMetOthers && c.shared < c.written:
		return errors.New("this member has no file, and all others have stopped before it: set data_dir on all members")
	}
	return nil
}

// checkLossWithoutHandover returns an error if writes may be lost because the node has stopped before the store could pass
// them on.
func (s *Store) checkLossWithoutHandover() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	othersHaveAll := s.loss.shared >= s.loss.written && s.loss.handedToUs == 0
	if s.file != nil || othersHaveAll {
		return nil
	}
	return fmt.Errorf("%w: this member has no file, and its node stopped before another member received the last changes: "+
		"stop the node with Leave", ErrUnconfirmed)
}
