//go:build linux

package serftrial

import (
	"math"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/serftrial/control"
)

const second = int64(time.Second)

func TestDeparturesAreJudgedByTheTimesOfTheProcesses(t *testing.T) {
	type counts struct{ untrue, crossed, failedLeaves int }
	for name, c := range map[string]struct {
		observer, previous Mode
		hasLeft            bool
		kind               control.Kind
		sinceReturn        time.Duration
		want               counts
	}{
		"before the kill":               {Both, Both, false, control.Failed, -6 * time.Second, counts{untrue: 1}},
		"while the member is down":      {Both, Both, false, control.Failed, -time.Millisecond, counts{}},
		"with the return":               {Both, Alone, false, control.Failed, 0, counts{crossed: 1}},
		"after hearsay's time":          {Both, Both, false, control.Failed, crossingOfHearsay, counts{untrue: 1}},
		"by a plain member":             {Plain, Both, false, control.Failed, crossingOfHearsay, counts{crossed: 1}},
		"about a plain member":          {Both, Plain, false, control.Failed, crossingOfHearsay, counts{crossed: 1}},
		"after memberlist's time":       {Plain, Plain, false, control.Failed, crossingOfMemberlist, counts{untrue: 1}},
		"a leave in time":               {Both, Both, true, control.Left, -time.Second, counts{}},
		"a leave as a failure":          {Both, Both, true, control.Failed, -time.Second, counts{failedLeaves: 1}},
		"a leave just after its return": {Both, Both, true, control.Left, 0, counts{untrue: 1}},
	} {
		report := control.Report{Kind: c.kind, Member: "a", At: 10*second + int64(c.sinceReturn)}
		var f findings
		f.add([]*Process{
			{Name: "b", Mode: c.observer, Joined: second, Stopped: 20 * second, reports: []control.Report{report}},
			{Name: "a", Mode: c.previous, Joined: second, Stopped: 5 * second, HasLeft: c.hasLeft},
			{Name: "a", Mode: Plain, Joined: 10 * second, Stopped: 20 * second},
		}, span{0, math.MaxInt64})
		if got := (counts{len(f.falseReports), len(f.crossedReports), len(f.failedLeaves)}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestMissingAndLateDeliveriesAreLost(t *testing.T) {
	event := func(kind control.Kind, name string, at int64) control.Report {
		return control.Report{Kind: kind, Text: name, At: at * second}
	}
	sender := &Process{Name: "a", Joined: second, Stopped: 40 * second, reports: []control.Report{
		event(control.Sent, "before the receiver runs", 9),
		event(control.Sent, "in time", 11),
		event(control.Sent, "late", 12),
		event(control.Sent, "missing", 13),
		event(control.Sent, "shortly before its end", 26),
	}}
	receiver := &Process{Name: "b", Joined: 10 * second, Stopped: 30 * second, reports: []control.Report{
		event(control.Received, "in time", 12),
		event(control.Received, "late", 18),
	}}
	var f findings
	if f.add([]*Process{sender, receiver}, span{0, math.MaxInt64}); f.due != 3 || f.lost != 2 {
		t.Errorf("got %d of %d deliveries lost, want 2 of 3", f.lost, f.due)
	}
}
