package main

import (
	"slices"
	"time"
)

// state is what a member has reported.
type state struct {
	isListening, isStarted bool
	address                string
	// members is the length of its member list, and changed the time of the last change.
	members int
	changed time.Time
	// active has the number of its activations of each actor, and answers the time of each actor's last answer to it.
	active  map[string]int
	answers map[string]time.Time
}

func (s *state) apply(e event) {
	if s.active == nil {
		s.active, s.answers = map[string]int{}, map[string]time.Time{}
	}
	switch e.Type {
	case listening:
		s.isListening, s.address = true, e.Name
	case started:
		s.isStarted = true
	case listChanged:
		s.members, s.changed = e.Members, e.Time
	case activated:
		s.active[e.Name]++
	case deactivated:
		s.active[e.Name]--
		if s.active[e.Name] == 0 {
			delete(s.active, e.Name)
		}
	case answered:
		s.answers[e.Name] = e.Time
	}
}

// states are those of some members of one cluster.
type states []state

func (s states) all(holds func(state) bool) bool {
	return !slices.ContainsFunc(s, func(m state) bool { return !holds(m) })
}

// seen returns the time from begin until the last change of a member list. It is never unless all lists have a length.
func (s states) seen(length int, begin time.Time) time.Duration {
	var last time.Duration
	for _, m := range s {
		if m.members != length {
			return never
		}
		last = max(last, m.changed.Sub(begin))
	}
	return last
}

// activeTwice returns the number of actors with more than one activation.
func (s states) activeTwice() (count int) {
	total := map[string]int{}
	for _, m := range s {
		for identity, n := range m.active {
			total[identity] += n
		}
	}
	for _, n := range total {
		if n > 1 {
			count++
		}
	}
	return count
}

// answering returns the number of actors that have answered each member after a time.
func (s states) answering(after time.Time) (count int) {
	for identity := range s[0].answers {
		if s.all(func(m state) bool { return m.answers[identity].After(after) }) {
			count++
		}
	}
	return count
}
