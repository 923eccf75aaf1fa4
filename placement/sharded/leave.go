package sharded

import (
	"context"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
)

// leave is the step of the service in hearsay.Node.Leave. It hands over what no Drain has.
func (s *Service) leave(ctx context.Context) error {
	if s.inside.IsClosed() {
		return s.lossByClose()
	}
	if s.node.SetHealth(hearsay.HealthUnhealthy) != nil {
		return nil // an observer has no data, and Leave reports the end of the node
	}
	if s.inside.InContact() || s.stock().entries > 0 {
		err := s.waitDrained(ctx)
		if err != nil && s.stock().entries > 0 {
			return fmt.Errorf("%w; call Drain before Leave, until it returns nil", err)
		}
	}
	s.discardIfLast()
	return nil
}

// waitsForMemory reports whether holders wait for recorded replicas that end with their processes.
func (s *Service) waitsForMemory() bool {
	return s.config.keepsSets() && s.config.WaitForData && s.disk == nil
}

// discardIfLast tells later holders not to wait for the data in memory, if this stop is part of a clean stop of all.
func (s *Service) discardIfLast() {
	view := s.node.View()
	if !s.waitsForMemory() || view.Freshness != hearsay.FreshnessCurrent {
		return
	}
	away, _ := s.possibleReturners(view)
	if len(away) > 0 || len(s.successors(s.shards.Table())) > 0 {
		return
	}
	token := s.lastToken()
	if token != 0 {
		s.inside.Locks().DiscardOnLeave(token)
	}
}

// lastToken returns the greatest token under which this member has entered an in-sync set, or 0.
func (s *Service) lastToken() (token uint64) {
	for _, sh := range s.all {
		sh.mu.Lock()
		token = max(token, sh.epoch.fence)
		sh.mu.Unlock()
	}
	return token
}

// replaceDiscardedTokens lets a holder take its shards anew if it goes on after all, as after a drain for maintenance. So later
// holders wait for its data again.
func (s *Service) replaceDiscardedTokens(fences []uint64, top *topology) {
	covered := top.discarded
	if s.waitsForMemory() && top.isShutdownOver {
		covered = max(covered, top.lastShutdown)
	}
	for shard, fence := range fences {
		if fence != 0 && fence <= covered && s.mayOwnShards(top) {
			s.inside.Locks().Drop(shard)
		}
	}
}

var errClosedWithData = errors.New("sharded: the placement was closed before its data had moved, so confirmed changes may be lost: " +
	"call Drain or Leave before Shards.Close")

// lossByClose returns an error if the placement was closed with data, and other members continue the service without it.
func (s *Service) lossByClose() error {
	view := s.node.View()
	_, isOpenAgain := s.inside.Member(view, s.node.ID())
	if s.stock().entries == 0 || s.disk != nil && (isOpenAgain || s.config.keepsSets()) {
		return nil
	}
	if !s.inside.InContact() { // they may be behind a cut
		return errClosedWithData
	}
	for m := range view.Members() {
		if _, isOpen := s.inside.Member(view, m.ID); isOpen && inside.IsEligible(m) {
			return errClosedWithData
		}
	}
	return nil
}
