package clusterstate

import (
	"context"
	"fmt"
	"slices"
	"time"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	discardv1 "github.com/hearsay-gossip/hearsay/internal/node/discard/gen/hearsay/discard/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

// This file decides whether the file of a store is still needed after its member has stopped. Only that store can know, because
// a write may be in no other file. So the announcement of the node's leave says that the file is needed, unless the store has
// seen another member save everything. Package discard relies on that.

// markFileDiscardable follows a successful handover. It waits until a sync peer has the whole state in its file, and tells the node. It is
// no error if there is no such peer, as in a stop of all, unless one has failed.
func (s *Store) markFileDiscardable(ctx context.Context) error {
	s.mu.Lock()
	hasFile, isLoaded := s.file != nil, s.ledger.IsLoaded
	isEmpty := s.ledger.Writers() == 0 && !s.isCheckingFile()
	s.mu.Unlock()
	if !hasFile {
		return nil
	}
	isReleased := isEmpty
	var err error
	if isLoaded && !isEmpty {
		isReleased, err = s.awaitOtherFile(ctx)
	}
	s.runtime.Host.SetKeepsState(!isReleased)
	if err != nil {
		return fmt.Errorf("%w: no other member has saved the last changes: %w", ErrUnconfirmed, err)
	}
	return nil
}

// awaitOtherFile asks one sync peer after the other to save all that it has received, and reports whether one has.
func (s *Store) awaitOtherFile(ctx context.Context) (isSaved bool, failure error) {
	ctx, cancel := s.node.WithTimeout(ctx, handoverSeconds*time.Second)
	defer cancel()
	var asked []string
	for {
		var next string
		err := s.await(ctx, func() (isOver bool, _ error) {
			next, isOver = s.nextDurablePeer(asked)
			return isOver, nil
		})
		if err != nil || next == "" {
			break
		}
		asked = append(asked, next)
		// Every member has seen the zero write. So it only saves.
		_, err = confirmMethod.Call(ctx, s.node, next, new(clusterstatev1.Write))
		if err == nil {
			return true, nil
		}
		if methods.CodeOf(err) == codeCannotSave {
			failure = err
		}
	}
	if failure != nil {
		return false, failure
	}
	return false, s.checkSuccessors()
}

// nextDurablePeer returns a sync peer with a file that has received everything, and has not been asked. Without one, isOver says whether
// none is to be expected.
func (s *Store) nextDurablePeer(asked []string) (id string, isOver bool) {
	isOver = true
	for _, peer := range s.peers {
		switch {
		case !peer.isNeeded || !peer.hasFile || peer.isClosing || slices.Contains(asked, peer.id): // it will not save
		case peer.link.IsIdle():
			return peer.id, true
		case !peer.isFailing():
			isOver = false
		}
	}
	return "", isOver
}

// checkSuccessors returns an error if a participant has fallen silent during the stop of the node.
func (s *Store) checkSuccessors() error {
	if lost := s.successors.Lost(); len(lost) > 0 {
		return nodeapi.Interruption("the cluster state", lost)
	}
	return nil
}

// answerAboutVolumes is the store's discard.Part.
func (s *Store) answerAboutVolumes(_ []string, answer *discardv1.Answer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	answer.ClusterState = discardv1.ClusterStateUsed
	if s.ledger.IsLoaded && s.ledger.Writers() == 0 {
		answer.ClusterState = discardv1.ClusterStateUnused
	}
}
