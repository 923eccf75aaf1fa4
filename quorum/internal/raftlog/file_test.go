package raftlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writeSample writes a snapshot, and entries of which a later term replaces one.
func writeSample(t *testing.T, f *File) *Log {
	l := New(quorumv1.Identity{Member: "n1", Replica: 7, Charter: &quorumv1.Charter{Group: 9, Lineage: 9, Expect: 3}, IsBound: true})
	one := new(uint64(1))
	metadata := &raftpb.SnapshotMetadata{Index: one, Term: one, ConfState: &raftpb.ConfState{Voters: []uint64{7}}}
	must(t, l.Store(Change{Snapshot: &raftpb.Snapshot{Metadata: metadata, Data: []byte("table")}}))
	must(t, f.Write(l.Whole()))
	for _, e := range []struct{ term, index uint64 }{{1, 2}, {1, 3}, {2, 3}} {
		entries := []*raftpb.Entry{{Term: &e.term, Index: &e.index, Data: fmt.Append(nil, e)}}
		must(t, l.Store(Change{Entries: entries, HardState: &raftpb.HardState{Term: &e.term, Vote: new(uint64(7)), Commit: one}}))
		must(t, f.Write(l.Delta(entries)))
	}
	f.Close()
	return l
}

func TestFileOfVersion1Opens(t *testing.T) {
	f := NewFile(filepath.Join(t.TempDir(), "new"), "demo", nil)
	want := writeSample(t, f)
	written, err := os.ReadFile(f.Path)
	must(t, err)
	kept, err := os.ReadFile("testdata/version1.db")
	must(t, err)
	for _, content := range [][]byte{written, kept} {
		must(t, os.WriteFile(f.Path, content, 0o600))
		got, err := f.Open()
		must(t, err)
		if f.Close(); !got.Whole().Equal(want.Whole()) {
			t.Errorf("got %+v, want %+v", got.Whole(), want.Whole())
		}
	}
}

func TestOnlyDamageAllowsSettingAFileAside(t *testing.T) {
	for _, c := range []struct {
		cluster string
		record  quorumv1.Record
		want    error
	}{
		{"demo", quorumv1.Record{Version: version + 1}, errNewer},
		{"other", quorumv1.Record{Version: version}, logfile.ErrOtherCluster},
		{"demo", quorumv1.Record{Entries: [][]byte{marshal(&raftpb.Entry{Index: new(uint64(9))})}}, ErrDamaged},
	} {
		dir := t.TempDir()
		f := NewFile(dir, "demo", nil)
		writeSample(t, f)
		must(t, f.Write(&c.record))
		f.Close()
		if _, err := NewFile(dir, c.cluster, nil).Open(); !errors.Is(err, c.want) || errors.Is(err, ErrDamaged) != (c.want == ErrDamaged) {
			t.Errorf("got %v, want %v", err, c.want)
		}
	}
}

func TestSetAsideKeepsEachFile(t *testing.T) {
	f := NewFile(t.TempDir(), "demo", nil)
	for range 2 {
		writeSample(t, f)
		must(t, f.SetAside())
	}
	must(t, f.SetAside()) // somebody has removed it
	if kept, _ := filepath.Glob(f.Path + AsideSuffix + "*"); len(kept) != 2 {
		t.Errorf("kept %v", kept)
	}
}
