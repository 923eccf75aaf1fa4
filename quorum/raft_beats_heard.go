package quorum

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// Each member remembers the last beat of each voter (raft_beats.go), and keeps that in a file if it has a directory. It calls a voter
// that publishes an earlier beat. A replica without a leader also adds the beat to its Raft messages, so that it helps no restored
// voter to win an election before that call.

const (
	beatFileName    = "quorum.beats"
	beatFileVersion = 1
	// maxHeardBeats is enough for the present voters, and two earlier sets of them.
	maxHeardBeats = 16
)

type beatFileContent struct {
	Version int         `json:"version"`
	Beats   []heardBeat `json:"beats"`
}

// heardBeat has the fields of a quorumv1.Beat, and what this process has done about it.
type heardBeat struct {
	Replica uint64 `json:"replica"`
	Count   uint64 `json:"count"`
	Term    uint64 `json:"term"`
	Process uint32 `json:"process"`

	// savedCount is the Count in the file, or 0.
	savedCount uint64
	// reminders counts the calls since the voter began to publish an earlier beat. remindAt is the monotonic time of the next.
	reminders int
	remindAt  time.Duration
}

// heardBeats has the beats of other members, the latest news last.
type heardBeats struct {
	list []heardBeat
	// isSaveDue: the file lacks a voter, or two of its beats. One more is enough to tell a copy that is a minute old.
	isSaveDue bool
	isSaving  bool
}

func (h *heardBeats) index(replica uint64) int {
	return slices.IndexFunc(h.list, func(b heardBeat) bool { return b.Replica == replica })
}

// of returns the last beat of a Raft ID, or nil.
func (h *heardBeats) of(replica uint64) *quorumv1.Beat {
	i := h.index(replica)
	if i < 0 {
		return nil
	}
	b := &h.list[i]
	return &quorumv1.Beat{Replica: replica, Count: b.Count, Term: b.Term, Process: b.Process}
}

// note takes the beat in an advert, which may be nil.
func (h *heardBeats) note(beat *quorumv1.Beat) {
	if beat.GetCount() <= h.of(beat.GetReplica()).GetCount() {
		return
	}
	next := heardBeat{Replica: beat.Replica, Count: beat.Count, Term: beat.Term, Process: beat.Process}
	if i := h.index(beat.Replica); i >= 0 {
		next.savedCount = h.list[i].savedCount
		h.list = slices.Delete(h.list, i, i+1)
	}
	h.list = append(h.list[max(len(h.list)+1-maxHeardBeats, 0):], next)
	if next.savedCount == 0 || next.Count >= next.savedCount+2 {
		h.isSaveDue = true
	}
}

func (g *Group) beatFile() jsonFile {
	return jsonFile{filepath.Join(g.dir(), beatFileName), g.runtime.SimulatedDisk}
}

// restoreHeardBeats reads the file at the start.
func (g *Group) restoreHeardBeats() {
	if g.dir() == "" {
		return
	}
	var content beatFileContent
	file := g.beatFile()
	if err := file.decode(beatFileVersion, &content); err != nil {
		g.node.Logger().Warn("cannot read what this member has heard of the voters, and replaces the file", "file", file.path, "error", err)
		return
	}
	g.adverts.heard.list = content.Beats[:min(len(content.Beats), maxHeardBeats)]
}

// saveHeardBeats runs at each tick, and begins to write the file if that is due. After a failure, the next beat makes it due again.
func (g *Group) saveHeardBeats() {
	h := &g.adverts.heard
	if !h.isSaveDue || h.isSaving || g.dir() == "" {
		return
	}
	h.isSaveDue = false
	h.isSaving = true
	content := beatFileContent{beatFileVersion, slices.Clone(h.list)}
	g.node.Go(func() {
		err := g.writeWhileRunning(func() error { return g.beatFile().replace(content) })
		g.do(func() {
			h.isSaving = false
			for _, saved := range content.Beats {
				if i := h.index(saved.Replica); i >= 0 && err == nil {
					h.list[i].savedCount = saved.Count
				}
			}
		})
	})
}

// remindVoters runs at each tick, and calls the running members that publish an earlier beat than this one has heard. The calls get
// rarer, because a member that has gone back to release 0.6 publishes none.
func (g *Group) remindVoters() {
	const maxDoublings = 6
	h := &g.adverts.heard
	for i := range h.list {
		b := &h.list[i]
		p := g.adverts.byReplica[b.Replica]
		if p == nil || p.member == g.node.ID() || p.beat >= b.Count {
			b.reminders, b.remindAt = 0, 0
			continue
		}
		if !g.isDue(b.remindAt) {
			continue
		}
		b.remindAt = g.in(g.interval << min(b.reminders, maxDoublings))
		b.reminders++
		beat := h.of(b.Replica)
		g.node.Go(func() {
			_, _ = call(context.Background(), g, g.interval, remindMethod, p.member, beat) // its advert shows the result
		})
	}
}

// heardOf returns what a Raft message tells its receiver of that one's beats.
func (r *replica) heardOf(receiver uint64) *quorumv1.Beat {
	if r.hasLeader() {
		return nil
	}
	return r.g.adverts.heard.of(receiver)
}
