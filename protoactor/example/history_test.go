package main

import (
	"slices"
	"testing"
	"time"
)

// The messages of events. The test adds the last two, the members log the others.
const (
	activated       = "counter activated"
	stopped         = "counter stopped"
	topologyChanged = "topology changed"
	stalled         = "stalled" // the process has not run for Length
	leaving         = "leaving" // the view of the process no longer counts, but its actors do
	ended           = "ended"
)

// event is a line of a log.
type event struct {
	Time    time.Time
	Msg     string
	Name    string
	Members []string
	Length  time.Duration
	process int
}

// overlap is a time in which an actor is active more than once.
type overlap struct {
	name       string
	begin, end time.Time
}

func (o overlap) length() time.Duration { return o.end.Sub(o.begin) }

// stall returns the longest time for which one process has not run during the overlap.
func (o overlap) stall(events []event) (longest time.Duration) {
	sums := map[int]time.Duration{}
	for _, e := range events {
		if e.Msg == stalled {
			sums[e.process] += max(0, min(e.Time.Sub(o.begin), o.length())-max(e.Time.Add(-e.Length).Sub(o.begin), 0))
			longest = max(longest, sums[e.process])
		}
	}
	return longest
}

// overlaps returns all overlaps in the events of processes that have ended, and those parts of them in which all members
// have the same topology.
func overlaps(events []event) (all, agreed []overlap) {
	views, isLeaving := map[int][]string{}, map[int]bool{}
	active := map[string][]int{}
	// track opens and closes overlaps. open has the beginnings.
	track := func(done *[]overlap, open map[string]time.Time, now time.Time, counts bool) {
		for name, processes := range active {
			begin, was := open[name]
			switch is := counts && len(processes) > 1; {
			case is && !was:
				open[name] = now
			case was && !is:
				*done = append(*done, overlap{name, begin, now})
				delete(open, name)
			}
		}
	}
	open, openAgreed := map[string]time.Time{}, map[string]time.Time{}
	for _, e := range slices.SortedStableFunc(slices.Values(events), func(a, b event) int { return a.Time.Compare(b.Time) }) {
		switch e.Msg {
		case activated:
			active[e.Name] = append(active[e.Name], e.process)
		case stopped:
			if i := slices.Index(active[e.Name], e.process); i >= 0 {
				active[e.Name] = slices.Delete(active[e.Name], i, i+1)
			}
		case topologyChanged:
			if !isLeaving[e.process] {
				views[e.process] = e.Members
			}
		case leaving:
			isLeaving[e.process] = true
			delete(views, e.process)
		case ended:
			delete(views, e.process)
			for name := range active {
				active[name] = slices.DeleteFunc(active[name], func(process int) bool { return process == e.process })
			}
		}
		track(&all, open, e.Time, true)
		track(&agreed, openAgreed, e.Time, agree(views))
	}
	return all, agreed
}

func agree(views map[int][]string) bool {
	for _, a := range views {
		for _, b := range views {
			if !slices.Equal(a, b) {
				return false
			}
		}
	}
	return true
}

func TestOverlapsAreFound(t *testing.T) {
	second := func(n int64) time.Time { return time.Unix(n, 0) }
	all, agreed := overlaps([]event{
		{Time: second(0), process: 1, Msg: topologyChanged, Members: []string{"a", "b"}},
		{Time: second(1), process: 1, Msg: activated, Name: "x"},
		{Time: second(8), process: 1, Msg: stopped, Name: "x"},
		{Time: second(9), process: 1, Msg: activated, Name: "x"},
		{Time: second(2), process: 2, Msg: topologyChanged, Members: []string{"b"}},
		{Time: second(3), process: 2, Msg: activated, Name: "x"},
		{Time: second(6), process: 2, Msg: topologyChanged, Members: []string{"a", "b"}},
		{Time: second(10), process: 2, Msg: ended},
	})
	if want := []overlap{{"x", second(3), second(8)}, {"x", second(9), second(10)}}; !slices.Equal(all, want) {
		t.Errorf("all: got %v, want %v", all, want)
	}
	if want := []overlap{{"x", second(6), second(8)}, {"x", second(9), second(10)}}; !slices.Equal(agreed, want) {
		t.Errorf("agreed: got %v, want %v", agreed, want)
	}
	stalls := []event{{Time: second(4), Msg: stalled, Length: 3 * time.Second}, {Time: second(20), Msg: stalled, Length: time.Second}}
	if got := all[0].stall(stalls); got != time.Second {
		t.Errorf("stall: got %v, want 1s", got)
	}
}
