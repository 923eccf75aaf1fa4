package quorum

import (
	"context"
	"encoding/json"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
)

// served implements locks.Group.
type served struct{ *Group }

func (s served) StatusJSON(ctx context.Context) ([]byte, error) {
	status, err := s.Status(ctx)
	if err != nil {
		return nil, err
	}
	return json.Marshal(status)
}

func (s served) Period() time.Duration {
	period := s.period
	s.do(func() { period = s.session.period })
	return period
}

func (s served) Hold(ctx context.Context, name string, options locks.Options, run func(locks.Term, uint64) error) error {
	return s.LeadWith(ctx, name, LeadOptions(options), func(ctx context.Context, token uint64) error { return run(ctx.(*term), token) })
}

func (s served) Resign(ctx context.Context) error { return s.resign(ctx) }
