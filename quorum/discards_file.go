package quorum

import (
	"context"
	"path/filepath"
	"slices"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// A member that never votes has no Raft log in which to save the notices of discarded data (discards.go). If it stops after the
// voters, no member with a log hears them either. So its Leave writes them to a file of their own, and the next process in that
// directory publishes them. A notice is about tokens of one group. It stays true under another node ID, and in a file of any age.

const (
	discardFileName    = "quorum.discards"
	discardFileVersion = 1
)

type discardFileContent struct {
	Version  int            `json:"version"`
	Discards []savedDiscard `json:"discards"`
}

// savedDiscard has the fields of a quorumv1.Discard.
type savedDiscard struct {
	Group uint64 `json:"group"`
	Name  uint64 `json:"name"`
	Token uint64 `json:"token"`
}

func (g *Group) discardFile() jsonFile {
	return jsonFile{filepath.Join(g.dir(), discardFileName), g.runtime.SimulatedDisk}
}

// restoreDiscards reads the file at the start. Each tick merges the result, because the member may not know its group yet.
func (g *Group) restoreDiscards() {
	if g.dir() == "" {
		return
	}
	var content discardFileContent
	file := g.discardFile()
	if err := file.decode(discardFileVersion, &content); err != nil {
		g.node.Logger().Warn("cannot read which data the last stop has discarded, so shards may wait for it: delete the file",
			"file", file.path, "error", err)
		return
	}
	for _, d := range content.Discards[:min(len(content.Discards), maxDiscards)] {
		g.restoredDiscards = append(g.restoredDiscards, quorumv1.Discard{Group: d.Group, Name: d.Name, Token: d.Token})
	}
}

// saveDiscards writes the file, unless the member has a Raft log, or the file has all notices. The caller does not hold mu.
func (g *Group) saveDiscards() {
	var unsaved []quorumv1.Discard
	g.do(func() { unsaved = g.discardsToSave() })
	if len(unsaved) == 0 {
		return
	}
	content := discardFileContent{Version: discardFileVersion}
	for _, d := range unsaved {
		content.Discards = append(content.Discards, savedDiscard{d.Group, d.Name, d.Token})
	}
	if err := g.writeDiscards(content); err != nil {
		g.node.Logger().Warn("cannot save which data this stop discards, so shards may wait for it: check the disk",
			"file", g.discardFile().path, "error", err)
	}
}

// writeDiscards does not let a disk that hangs hold up the stop. It has its own timeout, like flushReleases.
func (g *Group) writeDiscards(content discardFileContent) error {
	done := make(chan struct{})
	var result error
	g.node.Go(func() {
		defer close(done)
		result = g.writeWhileRunning(func() error { return g.discardFile().replace(content) })
	})
	ctx, cancel := g.node.WithTimeout(context.Background(), minStall)
	defer cancel()
	if g.node.WaitSignal(ctx, done) != nil {
		return errStalled
	}
	return result
}

// discardsToSave returns the new content of the file, or nil. The shutdown mark is left out, because the voters have saved it.
func (g *Group) discardsToSave() []quorumv1.Discard {
	if g.dir() == "" || g.disk.file != nil {
		return nil
	}
	notices := slices.DeleteFunc(slices.Clone(g.log.Identity.Discards), func(d quorumv1.Discard) bool { return d.Name == shutdownName })
	if slices.EqualFunc(notices, g.restoredDiscards, func(a, b quorumv1.Discard) bool { return a.Equal(&b) }) {
		return nil
	}
	return notices
}
