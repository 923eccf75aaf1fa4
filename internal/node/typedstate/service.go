package typedstate

import (
	"context"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
)

// surveyLifetime is how long reads and writes reuse a survey, so that many of them do not each call all members.
const surveyLifetime = 5 * time.Second

// StoreOf returns the Store of a *clusterstate.Store.
func StoreOf[S fieldstore.Store](store private.Owner[S]) fieldstore.Store { return private.Of(store) }

// Service answers requests from one store. It does nothing between them, and is safe for concurrent use.
type Service struct {
	store fieldstore.Store
	// latest holds the last survey. A request that makes the next one takes it out meanwhile.
	latest chan *survey
}

// NewService returns the service of a store.
func NewService(store fieldstore.Store) *Service {
	s := &Service{store, make(chan *survey, 1)}
	s.latest <- new(survey)
	return s
}

// survey returns a survey that began less than maxAge before the call. Concurrent requests share one.
func (s *Service) survey(ctx context.Context, isLocal bool, maxAge time.Duration) (*survey, error) {
	if isLocal {
		return newSurvey(ctx, s.store, true, nil), nil
	}
	oldest := time.Now().Add(-maxAge)
	select {
	case latest := <-s.latest:
		defer func() { s.latest <- latest }()
		if !latest.began.After(oldest) {
			latest = newSurvey(context.WithoutCancel(ctx), s.store, false, latest.schemas) // others rely on it
		}
		return latest, ctx.Err()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// choose returns the description of a field. Only a new survey can refuse that.
func (s *Service) choose(ctx context.Context, t Target) (choice, error) {
	start := time.Now()
	survey, err := s.survey(ctx, t.IsLocal, surveyLifetime)
	if err != nil {
		return choice{}, err
	}
	if c, err := survey.choose(t); err == nil || survey.began.After(start) {
		return c, err
	}
	if survey, err = s.survey(ctx, t.IsLocal, 0); err != nil {
		return choice{}, err
	}
	return survey.choose(t)
}
