package main

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
)

func TestTopShowsMembersAndLastChanges(t *testing.T) {
	view := sampleView(t)
	at := time.Date(2026, 11, 22, 10, 0, 0, 0, time.UTC)
	s := topScreen{since: map[string]time.Time{}}
	requireAll(t, s.frame(at), "no member has answered yet")
	s.apply(admin.Event{At: at, Event: gossip.TopologyUpdated{View: view, Full: true}})
	b, _ := view.Get("b")
	s.apply(admin.Event{At: at.Add(time.Second), Event: gossip.MemberStatusChanged{Member: b, From: gossip.StatusUp}})
	frame := s.frame(at.Add(90 * time.Second))
	requireAll(t, frame, fmt.Sprintf("%d live members, view %016x", view.Len(), view.Hash),
		"suspect (by a c)  1m29s", `"\x1b[31mred"`, "10:00:01  member b: status suspect, was up; suspected by a c")
	if strings.Contains(frame, "\x1b") {
		t.Error("the frame contains a control sequence of a member")
	}
	for range 2 * topChanges {
		s.apply(admin.Event{At: at, Event: gossip.Lagged{Missed: 7}})
	}
	if got := strings.Count(s.frame(at), "events were missed"); got != topChanges {
		t.Errorf("%d changes are shown, want %d", got, topChanges)
	}
}

func TestTopFitsTheTerminalAndShowsSickMembersFirst(t *testing.T) {
	members := ""
	for i := range 999 {
		members += fmt.Sprintf(`{"id": "n%03d", "status": "up"},`, i)
	}
	s := topScreen{view: new(gossip.View), width: 60, changes: make([]string, topChanges)}
	if err := json.Unmarshal([]byte(`{"hash": "0000000000000001", "members": [`+members+`{"id": "z", "status": "suspect"}], "gone": [{"id": "y", "status": "dead"}]}`), s.view); err != nil {
		t.Fatal(err)
	}
	for s.height = 1; s.height < 60; s.height++ {
		frame := s.frame(time.Time{})
		if strings.Count(frame, "\n") != s.height-1 || regexp.MustCompile(`.{60}`).MatchString(frame) ||
			s.height >= 24 && !regexp.MustCompile(`ADDRESS\nz +suspect.*\ny +dead.*\nn000`).MatchString(frame) {
			t.Fatalf("%d lines:\n%s", s.height, frame)
		}
	}
}

func TestTopCutsNoCommandAndCountsHiddenProblems(t *testing.T) {
	dead := gossip.Finding{Nodes: []string{"n12"}, Problem: "dead", Remedy: "check its host, process and network; only if it is gone for good: hearsay forget n12"}
	s := topScreen{view: sampleView(t), height: 24, findings: []gossip.Finding{dead, dead, dead, dead, dead}}
	for s.width = 40; s.width < 120; s.width++ {
		requireAll(t, strings.Join(strings.Fields(s.frame(time.Time{})), " "), dead.Remedy, "of 5 problems do not fit: hearsay doctor")
	}
	for s.width = 1; s.width < 40; s.width++ {
		if frame := s.frame(time.Time{}); strings.Count(frame, "\n") >= s.height {
			t.Errorf("%d columns:\n%s", s.width, frame)
		}
	}
}

func TestTopSaysThatItsNodeDoesNotAnswer(t *testing.T) {
	s := topScreen{view: sampleView(t), isStale: true}
	requireAll(t, s.frame(time.Time{}), "this view may be old")
}

func TestStatusAndWaitGroupManySuspects(t *testing.T) {
	members := `{"id": "a", "status": "up"}`
	for i := range 500 {
		members += fmt.Sprintf(`, {"id": "n%03d", "status": "suspect", "accusers": ["a"]}`, i)
	}
	view := new(gossip.View)
	if err := json.Unmarshal([]byte(`{"hash": "0000000000000001", "members": [`+members+`]}`), view); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := printStatus(&out, &admin.Status{View: view}, time.Time{}, jobList{}); err != nil {
		t.Fatal(err)
	}
	requireAll(t, out.String(), "n007, suspected by a\nsuspect   and 492 more: hearsay members -status suspect\n")
	w := waitCondition{members: 501, up: []string{"x"}}
	if got, want := w.missing(view), "1 member is up, 501 are required; n000, n001, n002, n003, n004, n005, n006, n007 and 492 more are suspect; x is unknown"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
