package livepage

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
)

// All open pages share one feed, so that they cost the cluster no more than one. The feed has no goroutine: the first page that finds
// the snapshot outdated takes the next sample. It outlives the pages, and so a page that is loaded again gets the recent changes.

const (
	// frameInterval is the time between two looks at the nodes.
	frameInterval = 200 * time.Millisecond
	// rosterInterval is the time between two looks at what the members publish.
	rosterInterval = time.Second
	// answerTimeout is how long the source may take. main.js waits a little longer for the server of the page.
	answerTimeout = 5 * time.Second
	// maxChanges is the number of changes that are kept. page.js has the same limit.
	maxChanges = 200
	// unwatchedTime is the time without a sample from which the list of changes mentions it.
	unwatchedTime = 2 * answerTimeout
)

// snapshot is all that the pages show at one time. What its fields refer to is immutable.
type snapshot struct {
	// failure says why the last sample is missing, or is empty. The other fields are then from an earlier one.
	failure string
	// frame always has Shards, and never Changes.
	frame frame.Frame
	// frameVersion counts the frames that have differed from their predecessor in more than their figures.
	frameVersion int
	// shardsVersion counts those with other shards.
	shardsVersion int
	// changes has the recent changes, the oldest first.
	changes []frame.Change
	// changeCount counts all changes, also those that are no longer kept.
	changeCount int
	// overview is replaced only if it differs, and so is roster.
	overview *overview
	roster   *roster
}

// differsFrom reports whether a snapshot has more than new figures.
func (s snapshot) differsFrom(sent snapshot) bool {
	if s.failure != sent.failure {
		return true
	}
	return s.frameVersion != sent.frameVersion || s.changeCount != sent.changeCount || s.overview != sent.overview || s.roster != sent.roster
}

// frameAfter returns the frame for a page that has been sent an earlier snapshot, or the zero one.
func (s snapshot) frameAfter(sent snapshot) frame.Frame {
	f := s.frame
	f.Changes = s.changes[max(len(s.changes)-(s.changeCount-sent.changeCount), 0):]
	if s.shardsVersion == sent.shardsVersion {
		f.Shards = nil
	}
	return f
}

func (s *snapshot) addChanges(changes ...frame.Change) {
	if len(changes) > 0 {
		all := slices.Concat(s.changes, changes)
		s.changes = all[max(len(all)-maxChanges, 0):]
		s.changeCount += len(changes)
	}
}

// feed has the latest snapshot.
type feed struct {
	source    Source
	inspector *inspector

	// turn has capacity 1, and contains a token while a page uses the fields below. Unlike with a mutex, a page can stop waiting.
	turn     chan struct{}
	latest   snapshot
	recorder frame.Recorder
	// sampledAt is when the last sample or its failure arrived, or zero.
	sampledAt time.Time
	// rosterAt is when the roster was last read.
	rosterAt time.Time
}

func newFeed(source Source, inspector *inspector) *feed {
	return &feed{source: source, inspector: inspector, turn: make(chan struct{}, 1)}
}

// read returns the present snapshot, or the error of ctx.
func (f *feed) read(ctx context.Context) (snapshot, error) {
	select {
	case f.turn <- struct{}{}:
	case <-ctx.Done():
		return snapshot{}, ctx.Err()
	}
	defer func() { <-f.turn }()
	if !time.Now().Truncate(frameInterval).Equal(f.sampledAt.Truncate(frameInterval)) {
		f.refresh(context.WithoutCancel(ctx)) // the other pages need the sample, too
		f.sampledAt = time.Now()
	}
	return f.latest, nil
}

// refresh ends after answerTimeout, because an agent that is frozen keeps its connections open.
func (f *feed) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	f.noteUnwatchedTime()
	sample, err := f.source(ctx)
	switch {
	case err != nil && ctx.Err() != nil:
		f.recordFailure(fmt.Sprintf("no answer from the agent for %d s", answerTimeout/time.Second))
	case err != nil:
		f.recordFailure(err.Error())
		f.recordProcesses(sample.Processes)
	default:
		f.recordConnection()
		f.recordFrame(sample)
		f.recordOverview(sample)
		f.recordRoster(ctx, sample)
	}
}

func (f *feed) recordFailure(reason string) {
	if f.latest.failure == "" {
		f.latest.addChanges(frame.Change{At: time.Now().UnixMilli(), Kind: "problem", Text: "no connection: " + reason})
	}
	f.latest.failure = reason
}

// recordProcesses keeps the buttons of the last frame right, so that a node can be started when none runs.
func (f *feed) recordProcesses(processes []frame.Process) {
	members := frame.WithProcesses(slices.Clone(f.latest.frame.Members), processes)
	if !reflect.DeepEqual(members, f.latest.frame.Members) && f.latest.frameVersion > 0 {
		f.latest.frame.Members = members
		f.latest.frameVersion++
	}
}

func (f *feed) recordConnection() {
	if f.latest.failure != "" {
		f.latest.addChanges(frame.Change{At: time.Now().UnixMilli(), Kind: "solved", Text: "connected again"})
	}
	f.latest.failure = ""
}

func (f *feed) noteUnwatchedTime() {
	if pause := time.Since(f.sampledAt); !f.sampledAt.IsZero() && pause >= unwatchedTime {
		text := fmt.Sprintf("no page was open for %v; what changed meanwhile is listed from here on", pause.Round(time.Second))
		f.latest.addChanges(frame.Change{At: time.Now().UnixMilli(), Kind: "views", Text: text})
	}
}

func (f *feed) recordFrame(sample frame.Sample) {
	s := &f.latest
	next, isNew := f.recorder.Next(sample)
	if isNew {
		s.frameVersion++
	}
	if next.Shards != nil {
		s.shardsVersion++
	} else {
		next.Shards = s.frame.Shards
	}
	s.addChanges(next.Changes...)
	next.Changes = nil
	s.frame = *next
}

func (f *feed) recordOverview(sample frame.Sample) {
	next, changes := f.inspector.overview(sample)
	f.latest.addChanges(changes...)
	if !reflect.DeepEqual(next, f.latest.overview) {
		f.latest.overview = next
	}
}

// recordRoster keeps the last roster after an error, which the next sample will show if it lasts.
func (f *feed) recordRoster(ctx context.Context, sample frame.Sample) {
	if sample.Metadata == nil || time.Since(f.rosterAt) < rosterInterval {
		return
	}
	f.rosterAt = time.Now()
	next, err := readRoster(ctx, sample)
	if err == nil && !reflect.DeepEqual(next, f.latest.roster) {
		f.latest.roster = next
	}
}
