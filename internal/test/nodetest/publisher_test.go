package nodetest_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/topic"
	"github.com/hearsay-gossip/hearsay/transport"
)

func TestStateFilePassesAPublisherOnToOneProcess(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		file := filepath.Join(t.TempDir(), "a")
		for run, wantQuiet := range []bool{true, false, true} {
			a := start(t, hearsay.Config{NodeID: "a", Cluster: cluster, Transport: open("a"), StateFile: file})
			after(time.Minute)
			if got := nodecore.Of(a).IsQuiet(a.View(), "a"); got != wantQuiet {
				t.Errorf("run %d: quiet is %v, want %v", run, got, wantQuiet)
			}
			if run == 0 {
				if _, err := topic.Bytes("news").Publisher(a); err != nil {
					t.Fatal(err)
				}
			}
			_ = a.Close()
		}
	})
}
