package main

import (
	"testing"
	"time"
)

func statesOf(events ...[]event) states {
	s := make(states, len(events))
	for i := range s {
		for _, e := range events[i] {
			s[i].apply(e)
		}
	}
	return s
}

func TestStoppedActorIsNotActiveTwice(t *testing.T) {
	s := statesOf(
		[]event{{Type: activated, Name: "moved"}, {Type: activated, Name: "twice"}, {Type: deactivated, Name: "moved"}},
		[]event{{Type: activated, Name: "moved"}, {Type: activated, Name: "twice"}},
	)
	if got := s.activeTwice(); got != 1 {
		t.Errorf("%d actors are active twice, want 1", got)
	}
}

func TestLastMemberDecidesWhenAllSeeAChange(t *testing.T) {
	begin := time.Unix(100, 0)
	s := statesOf(
		[]event{{Type: listChanged, Members: 2, Time: begin.Add(3 * time.Second)}},
		[]event{{Type: listChanged, Members: 2, Time: begin.Add(time.Second)}},
		[]event{{Type: listChanged, Members: 3}},
	)
	if got := s[:2].seen(2, begin); got != 3*time.Second {
		t.Errorf("two members have seen it after %v, want 3s", got)
	}
	if got := s.seen(2, begin); got != never {
		t.Errorf("three members have seen it after %v, want never", got)
	}
}

func TestActorMustAnswerEachMemberRecently(t *testing.T) {
	old, limit, now := time.Unix(1, 0), time.Unix(2, 0), time.Unix(3, 0)
	s := statesOf(
		[]event{{Type: answered, Name: "all", Time: now}, {Type: answered, Name: "old", Time: now}, {Type: answered, Name: "one", Time: now}},
		[]event{{Type: answered, Name: "all", Time: now}, {Type: answered, Name: "old", Time: old}},
	)
	if got := s.answering(limit); got != 1 {
		t.Errorf("%d actors answer, want 1", got)
	}
}
