package clusterstate

import (
	"errors"
	"fmt"
	"strings"
)

// custody tells a store without a file whether writes end with it. Its numbers are results of Ledger.Changes.
type custody struct {
	// written is that of the last own write. entrusted is that of the last request of a store that closes, or 0 if
	// another open store has as much.
	written, entrusted uint64
	// shared is the most that another member has had, and saved the same for members with a file.
	shared, saved uint64
	// hasMetOthers: there has been another participant. hasMetFiles: one of them had a file.
	hasMetOthers, hasMetFiles bool
}

func (c *custody) noteParticipant(p participant) {
	c.hasMetOthers = c.hasMetOthers || p.writer != 0
	c.hasMetFiles = c.hasMetFiles || p.hasFile()
}

// noteCopy notes how much a neighbour has.
func (s *Store) noteCopy(n *neighbour) {
	c, has := &s.custody, n.link.Delivered()
	c.shared = max(c.shared, has)
	if n.hasFile {
		c.saved = max(c.saved, has)
	}
	if has >= c.entrusted && n.isChosen && !n.isClosing {
		c.entrusted = 0
	}
}

// noteHandover notes a request of a member that closes its store.
func (s *Store) noteHandover(id string) {
	s.custody.entrusted = s.ledger.Changes()
	if n := s.neighbour(id); n != nil {
		n.isClosing = true
	}
}

// checkLast returns an error if writes are lost with the last participant. A state that is in no member's file is meant
// to end with it, so only the writes count that never got as far as the others.
func (s *Store) checkLast() error {
	c := &s.custody
	switch dead := s.deadParticipants(); {
	case s.file != nil || s.ledger.Writers() == 0:
		return nil
	case len(dead) > 0:
		return fmt.Errorf("this member has no file, and shows %s as dead", strings.Join(dead, ", "))
	case c.hasMetFiles && c.saved < s.ledger.Changes():
		return errors.New("this member has no file, and those with one have stopped before it: set data_dir on all members")
	case c.hasMetOthers && c.shared < c.written:
		return errors.New("this member has no file, and all others have stopped before it: set data_dir on all members")
	}
	return nil
}

// checkAbandoned returns an error if writes may be lost because the node has ended without a handover.
func (s *Store) checkAbandoned() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := &s.custody; s.file != nil || c.shared >= c.written && c.entrusted == 0 {
		return nil
	}
	return fmt.Errorf("%w: this member has no file, and its node stopped before another member received the last changes: stop the node with Leave",
		ErrUnconfirmed)
}
