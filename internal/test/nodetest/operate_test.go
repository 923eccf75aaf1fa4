package nodetest_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
)

func testObserver(t *testing.T, open func(string) transport.Opener) {
	nodes := startAll(t, open, "a", "b", "c")
	o := start(t, quick(hearsay.Config{
		NodeID: "dashboard", Transport: open("dashboard"), Observer: true, Seeds: []string{nodes[0].LocalAddr().String()},
	}))
	if err := o.WaitJoined(testenv.Context(t)); err != nil {
		t.Fatal(err)
	}
	awaitAll(t, nodes...)
	await(t, o, "all members", func(v *hearsay.View) bool { return sees(v, nodes...) && v.Hash == nodes[0].View().Hash })
	if err := nodes[2].Leave(testenv.Context(t)); err != nil {
		t.Fatal(err)
	}
	await(t, o, "the leave", hasStatus("c", hearsay.StatusRemoved))
	awaitAll(t, nodes[:2]...)
	if err := o.Metadata().SetVersion("1"); !errors.Is(err, hearsay.ErrObserver) {
		t.Errorf("setter of an observer: %v", err)
	}
	if err := o.Leave(testenv.Context(t)); err != nil {
		t.Errorf("Leave: %v", err)
	}
	awaitAll(t, nodes[:2]...)
}

func testQuarantine(t *testing.T, open func(string) transport.Opener) {
	nodes := startAll(t, open, "a", "b", "c")
	awaitAll(t, nodes...)
	target := hearsay.QuarantineTarget{Address: nodes[2].LocalAddr()}
	if err := nodes[0].Quarantine(target, time.Hour); err != nil {
		t.Fatal(err)
	}
	if list := nodes[0].View().Quarantines; len(list) != 1 || list[0].QuarantineTarget != target || time.Until(list[0].Until) < 50*time.Minute {
		t.Errorf("the view lists %v", list)
	}
	for event := range nodes[0].Events(testenv.Context(t), 0) {
		update, ok := event.(hearsay.TopologyUpdated)
		if ok && sees(update.View, nodes[:2]...) && slices.Equal(update.Quarantined, []string{target.String(), "c"}) {
			break
		}
	}
	if !sees(nodes[1].View(), nodes...) {
		t.Errorf("b sees\n%s", dump(nodes[1].View()))
	}
	if err := nodes[0].Release(target); err != nil || len(nodes[0].View().Quarantines) != 0 {
		t.Fatalf("%v; the view lists %v", err, nodes[0].View().Quarantines)
	}
	await(t, nodes[0], "c again", func(v *hearsay.View) bool { return v.Len() == 3 })
	if err := nodes[0].Release(target); !errors.Is(err, hearsay.ErrNotQuarantined) {
		t.Errorf("second release: %v", err)
	}
	if err := nodes[0].Quarantine(hearsay.QuarantineTarget{ID: "a"}, time.Hour); !errors.Is(err, hearsay.ErrInvalidQuarantine) {
		t.Errorf("quarantine of the node itself: %v", err)
	}
}

func testConverged(t *testing.T, open func(string) transport.Opener) {
	nodes := startAll(t, open, "a", "b", "c", "d")
	awaitAll(t, nodes...)
	for range 2 { // the second time without a change
		converged, err := nodes[0].WaitConverged(testenv.Context(t))
		if err != nil || converged.Members != 4 {
			t.Fatalf("%+v, %v", converged, err)
		}
		for _, n := range nodes {
			if n.View().Hash != converged.Hash {
				t.Errorf("%s has another view", n.ID())
			}
		}
	}
	if a, err := nodes[0].Agreement(); err != nil || a.Ratio != 1 || a.Members == 0 {
		t.Errorf("agreement %+v, %v", a, err)
	}
}

func TestWaitConvergedEndsWithItsContextAndWithTheNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		nodes := startAll(t, open, "a", "b", "c")
		awaitAll(t, nodes...)
		// The other members have not detected the crash of c yet.
		_ = nodes[2].Close()
		cause := errors.New("canceled by the test")
		ctx, cancel := context.WithTimeoutCause(t.Context(), 100*time.Millisecond, cause)
		defer cancel()
		if err := nodes[0].Forget("x"); !errors.Is(err, hearsay.ErrNotDead) {
			t.Error(err)
		}
		joined := start(t, quick(hearsay.Config{
			NodeID: "d", Transport: open("d"), Seeds: []string{nodes[0].LocalAddr().String()},
		}))
		if err := joined.WaitJoined(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := nodes[0].WaitConverged(ctx); !errors.Is(err, cause) {
			t.Errorf("WaitConverged with a crashed member: %v", err)
		}
		result := make(chan error, 1)
		go func() {
			_, err := nodes[1].WaitConverged(context.Background())
			result <- err
		}()
		synctest.Wait()
		_ = nodes[1].Close()
		if err := <-result; !errors.Is(err, hearsay.ErrClosed) {
			t.Errorf("WaitConverged on a node that ends: %v", err)
		}
		if _, err := nodes[1].Agreement(); !errors.Is(err, hearsay.ErrClosed) {
			t.Errorf("agreement after the end: %v", err)
		}
		for _, err := range []error{nodes[1].Quarantine(hearsay.QuarantineTarget{ID: "x"}, 1), nodes[1].Release(hearsay.QuarantineTarget{ID: "x"})} {
			if !errors.Is(err, hearsay.ErrClosed) {
				t.Errorf("quarantine after the end: %v", err)
			}
		}
	})
}

func TestObserverNeedsSeedsAndNoMetadata(t *testing.T) {
	cfg := hearsay.Config{NodeID: "o", Cluster: cluster, Transport: unopened{t}, Observer: true, AppVersion: "1"}
	err := cfg.Validate()
	if err == nil || !strings.Contains(err.Error(), "Seeds and Resolver") || !strings.Contains(err.Error(), "AppVersion") {
		t.Errorf("Validate: %v", err)
	}
}

func TestJoinedAndIsolatedFollowTheCluster(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		nodes := startAll(t, open, "a", "b", "c", "d")
		awaitAll(t, nodes...)
		a := nodes[0]
		if !a.Joined() || a.Isolated() || a.Observer() || a.Cluster() != cluster {
			t.Errorf("joined %v, isolated %v, observer %v, cluster %q", a.Joined(), a.Isolated(), a.Observer(), a.Cluster())
		}
		observer := start(t, quick(hearsay.Config{NodeID: "e", Transport: open("e"), Observer: true, Seeds: []string{"10.9.9.9:1"}}))
		if observer.Joined() || !observer.Observer() {
			t.Errorf("observer without a cluster: joined %v, observer %v", observer.Joined(), observer.Observer())
		}
		for _, n := range nodes[1:] {
			_ = n.Close()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for event := range a.Events(ctx, 0) {
			if e, ok := event.(hearsay.Isolated); ok && !e.Recovered {
				break
			}
		}
		if !a.Isolated() {
			t.Error("not isolated after the event")
		}
		restarted := start(t, quick(hearsay.Config{NodeID: "b", Transport: open("b"), Seeds: []string{a.LocalAddr().String()}}))
		if err := restarted.WaitJoined(ctx); err != nil {
			t.Fatal(err)
		}
		await(t, a, "the restarted b", hasStatus("b", hearsay.StatusUp))
		if a.Isolated() || !a.Joined() {
			t.Errorf("isolated %v, joined %v", a.Isolated(), a.Joined())
		}
	})
}
