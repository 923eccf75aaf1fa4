package clusterstate

import (
	"context"
	"errors"
	"time"

	"github.com/hearsay-gossip/hearsay"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
)

// This file refuses members whose release is too old. They neither check the history of a state, nor know resets of counters.
//
// Their adverts have a writer, but no storage. Such a member is no participant, so it gets no changes, and counts for no confirmation
// or handover. It is pending (store_loading.go), so the store does not declare itself loaded without that member's state.
//
// The fields of an advert replicate separately, so any member can look like that for a moment. It is reported as too old only once a
// call has shown that it also lacks a method.

var errNoStorage = errors.New("the caller's advert names no storage: it is incomplete, or of a release before 0.6")

// lacksStorage reports whether an advert is incomplete, or of a member that is too old.
func lacksStorage(state *advert) bool {
	return state.Writer != 0 && state.Storage == clusterstatev1.StorageUnspecified
}

// checkSender returns an error if a request may come from a member that is too old. Writes can overtake the first advert of their
// sender, and then wait for it. The caller must not hold s.mu.
func (s *Store) checkSender(ctx context.Context, request *clusterstatev1.Request) error {
	sender := hearsay.CallerID(ctx)
	return s.await(ctx, func() (isAccepted bool, err error) {
		isAccepted = len(request.Spans) == 0
		s.attachment.View(sender, func(state *advert) {
			switch {
			case lacksStorage(state), s.pending[sender] == pendingTooOld:
				err = errNoStorage
			case state.Storage != clusterstatev1.StorageUnspecified, isHandingOver(state):
				isAccepted = true
			}
		})
		return isAccepted, err
	})
}

// identifyOldMembers runs once a second, and calls each member whose advert lacks its storage.
func (s *Store) identifyOldMembers() {
	for _, id := range s.pendingFor(pendingAdvert) {
		s.node.Go(func() {
			ctx, cancel := s.node.WithTimeout(s.running, time.Second)
			defer cancel()
			_, err := typesMethod.Call(ctx, s.node, id, nil)
			s.mu.Lock()
			defer s.mu.Unlock()
			if errors.Is(err, hearsay.ErrNoHandler) && s.pending[id] == pendingAdvert {
				s.pending[id] = pendingTooOld
			}
		})
	}
}

// oldMembers returns the sorted IDs of the running members that are known to be too old.
func (l *loading) oldMembers() []string { return l.pendingFor(pendingTooOld) }
