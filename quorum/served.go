package quorum

import (
	"context"
	"encoding/json"
	"time"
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
