package quorum

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/test/compat"
	recorded "github.com/hearsay-gossip/hearsay/internal/test/compat/samples"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// releasedMessages has each message that travels or is stored on its own.
var releasedMessages = []recorded.Kind{
	recorded.Of[quorumv1.Advert]("Advert"),
	recorded.Of[quorumv1.Batch]("Batch"),
	recorded.Of[quorumv1.Beat]("Beat"),
	recorded.Of[quorumv1.Renewal]("Renewal"),
	recorded.Of[quorumv1.Lease]("Lease"),
	recorded.Of[quorumv1.Inquiry]("Inquiry"),
	recorded.Of[quorumv1.Overview]("Overview"),
	recorded.Of[quorumv1.Access]("Access"),
	recorded.Of[quorumv1.Accessed]("Accessed"),
	recorded.Of[quorumv1.Record]("Record").Stored(),
	recorded.Of[quorumv1.Command]("Command").Stored(),
	recorded.Of[quorumv1.Snapshot]("Snapshot").Stored(),
}

// TestReleasedProtocol fails if members of a release and of today would misread each other.
func TestReleasedProtocol(t *testing.T) {
	recorded.Check(t, compat.Recording(), releasedMessages)
	names := compat.Names(recorded.Names(t, releasedMessages))
	for _, method := range []interface{ Name() string }{raftMethod, renewMethod, inquireMethod, accessMethod, wakeMethod, remindMethod} {
		names["method "+method.Name()] = "served"
	}
	names["version of the protocol"] = fmt.Sprint("at least ", protocolVersion)
	compat.Check(t, names)
}

// TestReleasedDiscards restores the discards file of each release.
func TestReleasedDiscards(t *testing.T) {
	want := []quorumv1.Discard{{Group: 1<<63 + 1, Name: 1<<63 + 2, Token: 3}, {Group: 4, Name: 5, Token: 1<<53 + 1}}
	groupIn := func(dir string) *Group { return &Group{config: Config{Dir: dir}, runtime: new(nodeapi.Runtime)} }
	if release := compat.Recording(); release != "" {
		content := discardFileContent{Version: discardFileVersion}
		for _, d := range want {
			content.Discards = append(content.Discards, savedDiscard{d.Group, d.Name, d.Token})
		}
		if err := groupIn("testdata/stored." + release + ".data").discardFile().replace(content); err != nil {
			t.Fatal(err)
		}
	}
	dirs, err := filepath.Glob("testdata/stored.*.data")
	if err != nil || len(dirs) == 0 {
		t.Fatalf("no release has recorded the file: %v", err)
	}
	for _, dir := range dirs {
		g := groupIn(dir)
		g.restoreDiscards()
		if !slices.EqualFunc(g.restoredDiscards, want, func(a, b quorumv1.Discard) bool { return a.Equal(&b) }) {
			t.Errorf("%s has %v, want %v", dir, g.restoredDiscards, want)
		}
	}
}
