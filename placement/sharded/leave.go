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
	if !s.inside.InContact() && s.stock().entries == 0 {
		return nil
	}
	if err := s.waitDrained(ctx); err != nil && s.stock().entries > 0 {
		return fmt.Errorf("%w; call Drain before Leave, until it returns nil", err)
	}
	return nil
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
