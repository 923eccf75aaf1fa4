package nodetest_test

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport"
)

// An old view keeps the old records of all members in memory.
func TestQuietNodeKeepsNoOldView(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		const others = 34 // more than the state file has addresses
		first := start(t, hearsay.Config{NodeID: "first", Cluster: cluster, Transport: open("first")})
		var views []weak.Pointer[hearsay.View]
		go func() {
			for view := range first.Views(t.Context()) {
				views = append(views, weak.Make(view))
			}
		}()
		for i := range others {
			id := fmt.Sprint("node-", i)
			start(t, hearsay.Config{NodeID: id, Cluster: cluster, Transport: open(id), Seeds: []string{first.LocalAddr().String()}})
			if i >= others-3 {
				after(2 * time.Second)
			}
		}
		after(10 * time.Second)
		synctest.Wait()
		runtime.GC()
		if first.View().Len() != others+1 {
			t.Fatalf("the node has %d members", first.View().Len())
		}
		for _, kept := range views {
			if view := kept.Value(); view != nil && view != first.View() {
				t.Errorf("the view %d with %d members is still in memory", view.Version, view.Len())
			}
		}
	})
}
