package frame

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// view returns the view of a node. Views with equal hashes have equal live members.
func view(self string, hash uint64, members ...hearsay.Member) *hearsay.View {
	var b hearsay.ViewBuilder
	return b.Apply(hearsay.TopologyUpdated{Full: true, View: &hearsay.View{Self: self, Hash: hash}, Changed: members})
}

func up(id string) hearsay.Member { return hearsay.Member{ID: id, Status: hearsay.StatusUp} }

func dead(id string) hearsay.Member { return hearsay.Member{ID: id, Status: hearsay.StatusDead} }

func suspect(id string, accusers ...string) hearsay.Member {
	return hearsay.Member{ID: id, Status: hearsay.StatusSuspect, Accusers: accusers}
}

func second(n float64) time.Time { return time.Unix(0, int64(n*1e9)) }

// texts returns the changes of a frame as text.
func texts(f *Frame) string {
	var lines []string
	for _, c := range f.Changes {
		lines = append(lines, strings.TrimSpace(strings.Join(c.Members, ",")+" "+c.Text))
	}
	return strings.Join(lines, "; ")
}

func TestSuspectIsSuspectForAllPeers(t *testing.T) {
	var r Recorder
	f, _ := r.Next(Sample{Views: []*hearsay.View{
		view("a", 1, up("a"), up("b"), suspect("c", "a")),
		view("b", 1, up("a"), up("b"), suspect("c", "b")),
		view("c", 1, up("a"), up("b"), up("c")), // c does not suspect itself
	}})
	if c := f.Members[2]; c.Status != hearsay.StatusSuspect || !slices.Equal(c.Accusers, []string{"a", "b"}) {
		t.Errorf("c is %v, accused by %v", c.Status, c.Accusers)
	}
	f, _ = r.Next(Sample{Views: []*hearsay.View{
		view("a", 1, up("a"), up("b"), dead("c")),
		view("b", 1, up("a"), up("b"), suspect("c", "b")),
	}})
	if c := f.Members[2]; c.Status != hearsay.StatusSuspect {
		t.Errorf("c is %v before all nodes have seen its death", c.Status)
	}
}

func TestMembersOfSplitAreLive(t *testing.T) {
	var r Recorder
	together := Sample{At: second(0), Views: []*hearsay.View{
		view("a", 1, up("a"), up("b"), up("c"), up("d")), view("b", 1, up("a"), up("b"), up("c"), up("d")),
		view("c", 1, up("a"), up("b"), up("c"), up("d")), view("d", 1, up("a"), up("b"), up("c"), up("d")),
	}}
	if f, _ := r.Next(together); len(f.Groups) != 1 {
		t.Fatalf("groups of equal views: %v", f.Groups)
	}
	split := Sample{At: second(1), Views: []*hearsay.View{
		view("a", 2, up("a"), up("b"), dead("c"), dead("d")), view("b", 2, up("a"), up("b"), dead("c"), dead("d")),
		view("c", 3, dead("a"), dead("b"), up("c"), up("d")), view("d", 3, dead("a"), dead("b"), up("c"), up("d")),
	}}
	if f, _ := r.Next(split); len(f.Groups) != 1 || f.Changes != nil {
		t.Errorf("different views form groups at once: %v, %s", f.Groups, texts(f))
	}
	split.At = second(2)
	f, isNew := r.Next(split)
	if len(f.Groups) != 2 || !isNew || texts(f) != "2 groups see different members: 2 + 2 nodes" {
		t.Errorf("after a second: %v, %s", f.Groups, texts(f))
	}
	for _, m := range f.Members {
		if m.Status != hearsay.StatusUp {
			t.Errorf("%s is %v, but its own side sees it", m.ID, m.Status)
		}
	}
	together.At = second(3)
	if f, _ := r.Next(together); texts(f) != "all nodes see the same members" {
		t.Errorf("after the split: %s", texts(f))
	}
}

func TestEqualChangesFormOneLine(t *testing.T) {
	var r Recorder
	if f, isNew := r.Next(Sample{Views: []*hearsay.View{view("a", 1, up("a"), up("b"), up("c"))}}); !isNew || f.Changes != nil || f.Self != "a" {
		t.Fatalf("first frame of %q: %s", f.Self, texts(f))
	}
	for _, step := range []struct {
		members []hearsay.Member
		want    string
	}{
		{[]hearsay.Member{up("a"), suspect("b", "a"), suspect("c", "a")}, "b,c suspect"},
		{[]hearsay.Member{up("a"), dead("b"), up("c")}, "b dead; c answering again"},
		{[]hearsay.Member{up("a"), up("b"), suspect("c", "a", "b")}, "b back; c suspect: no answer to a, b"},
		{[]hearsay.Member{up("a"), up("b"), {ID: "c", Status: hearsay.StatusUp, Generation: 7}, up("d")}, "c answering again; d joined"},
		{[]hearsay.Member{up("a"), up("b"), {ID: "c", Status: hearsay.StatusUp, Generation: 8, Health: hearsay.HealthDegraded}, up("d")}, "c restarted; c health degraded"},
	} {
		s := Sample{Views: []*hearsay.View{view("a", 1, step.members...)}}
		if f, isNew := r.Next(s); texts(f) != step.want || !isNew {
			t.Errorf("%s, want %s", texts(f), step.want)
		}
		if f, isNew := r.Next(s); isNew || f.Changes != nil {
			t.Errorf("the same sample is new: %s", texts(f))
		}
	}
}

func TestMistakesNeedRunningProcess(t *testing.T) {
	var r Recorder
	s := Sample{Views: []*hearsay.View{view("a", 1, up("a"), up("b"))},
		Processes: []Process{{ID: "a", State: ProcessRunning}, {ID: "b", State: ProcessRunning}, {ID: "c", State: ProcessStopped}}}
	if f, _ := r.Next(s); len(f.Members) != 3 || f.Members[2].Status != hearsay.StatusJoining || f.Members[2].Process != ProcessStopped {
		t.Errorf("members with a process that no node knows: %+v", f.Members)
	}
	for _, c := range []hearsay.Member{suspect("c", "a"), dead("c")} {
		s.Views = []*hearsay.View{view("a", 1, up("a"), suspect("b", "a"), c)}
		if f, _ := r.Next(s); f.Mistakes != (Mistakes{Suspicions: 1}) {
			t.Errorf("mistakes: %+v, want one suspicion", f.Mistakes)
		}
	}
	s.Views = []*hearsay.View{view("a", 1, up("a"), dead("b"), dead("c"))}
	if f, _ := r.Next(s); f.Mistakes != (Mistakes{Suspicions: 1, Deaths: 1}) {
		t.Errorf("mistakes: %+v, want one suspicion and one death", f.Mistakes)
	}
}

func TestFramesFollowOpenCalls(t *testing.T) {
	var r Recorder
	quiet := Sample{Views: []*hearsay.View{view("a", 1, up("a"))}}
	r.Next(quiet)
	busy := quiet
	for i := range 100 {
		busy.Calls = append(busy.Calls, hearsay.OpenCall{Method: "m", Caller: "a", Waiting: make([]string, 1000), Age: time.Duration(i) * time.Second})
	}
	f, isNew := r.Next(busy)
	if !isNew || f.OpenCalls != 100 || len(f.Calls) != maxCalls {
		t.Fatalf("new %v, %d of %d calls", isNew, len(f.Calls), f.OpenCalls)
	}
	if c := f.Calls[0]; c.Age != 99_000 || c.Waiting != 1000 || len(c.Awaited) != maxAwaited {
		t.Errorf("the first call: %+v", c)
	}
	if f, isNew = r.Next(quiet); !isNew || f.Calls != nil {
		t.Errorf("after the calls: new %v, %v", isNew, f.Calls)
	}
	if _, isNew = r.Next(quiet); isNew {
		t.Error("a quiet frame is new")
	}
}
