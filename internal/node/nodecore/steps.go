package nodecore

import (
	"context"
	"slices"
	"sync"
)

// Step is a library's part of a planned stop.
type Step = func(context.Context) error

// steps is a list of steps, safe for concurrent use.
type steps struct {
	mu   sync.Mutex
	list []*Step
}

func (s *steps) add(step Step) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, &step)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.list = slices.DeleteFunc(s.list, func(other *Step) bool { return other == &step })
	}
}

func (s *steps) isEmpty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.list) == 0
}

// run runs the present steps, the earliest first, and returns their results.
func (s *steps) run(ctx context.Context) (results []error) {
	s.mu.Lock()
	list := slices.Clone(s.list)
	s.mu.Unlock()
	for _, step := range list {
		results = append(results, (*step)(ctx))
	}
	return results
}

// pop removes the latest step, and returns it.
func (s *steps) pop() (step Step, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := len(s.list) - 1
	if last < 0 {
		return nil, false
	}
	step, s.list = *s.list[last], s.list[:last]
	return step, true
}
