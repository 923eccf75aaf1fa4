package nodetest_test

import (
	"context"
	"errors"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// When Join returns, the results are visible without waiting.
func TestJoinMergesRunningClusters(t *testing.T) {
	onEveryTransport(t, func(t *testing.T, open func(string) transport.Opener) {
		first, second := startAll(t, open, "a", "b"), startAll(t, open, "c", "d")
		awaitAll(t, first...)
		awaitAll(t, second...)
		if err := second[0].SetHealth(hearsay.HealthDegraded); err != nil {
			t.Fatal(err)
		}
		joining, contacted := first[1], second[1]
		await(t, contacted, "the health", func(v *hearsay.View) bool { m, _ := v.Get("c"); return m.Health == hearsay.HealthDegraded })
		if err := joining.Join(testenv.Context(t), joining.LocalAddr().String(), contacted.LocalAddr().String()); err != nil {
			t.Fatal(err)
		}
		if m, _ := joining.View().Get("c"); joining.View().Len() != 4 || m.Health != hearsay.HealthDegraded {
			t.Errorf("the joining node shows\n%s", dump(joining.View()))
		}
		if m, _ := contacted.View().Get("b"); m.Status != hearsay.StatusUp {
			t.Errorf("the contacted node shows\n%s", dump(contacted.View()))
		}
		awaitAll(t, append(first, second...)...)
	})
}

func TestJoinErrors(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		n := startAll(t, open, "a")[0]
		if err := n.Join(testenv.Context(t), n.LocalAddr().String()); err != nil {
			t.Errorf("own address: %v", err)
		}
		for _, addresses := range [][]string{{}, {"nonsense"}, {"0.0.0.0:7946"}} {
			if err := n.Join(testenv.Context(t), addresses...); err == nil || strings.Contains(err.Error(), "%!") {
				t.Errorf("%q: %v", addresses, err)
			}
		}
		cause := errors.New("enough")
		ctx, cancel := context.WithTimeoutCause(t.Context(), 50*time.Millisecond, cause)
		defer cancel()
		if err := n.Join(ctx, "192.0.2.1:7946"); !errors.Is(err, cause) {
			t.Errorf("no answer: %v", err)
		}
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		if err := n.Join(testenv.Context(t), "192.0.2.1:7946"); !errors.Is(err, hearsay.ErrClosed) {
			t.Errorf("after the end: %v", err)
		}
	})
}

func TestAllMembersRestartWithoutSeeds(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		dir := t.TempDir()
		start := func(id string, address string, seeds ...string) *hearsay.Node {
			opener := open(id).(memory.Config)
			opener.Address = netip.MustParseAddrPort(address)
			return start(t, quick(hearsay.Config{NodeID: id, StateFile: filepath.Join(dir, id), Transport: opener, Seeds: seeds}))
		}
		const first, second, third = "10.0.0.1:7946", "10.0.0.2:7946", "10.0.0.3:7946"
		nodes := []*hearsay.Node{start("a", first), start("b", second, first), start("c", third, first)}
		awaitAll(t, nodes...)
		for _, n := range nodes {
			if err := n.Leave(testenv.Context(t)); err != nil {
				t.Fatal(err)
			}
		}
		awaitAll(t, start("a", first), start("b", second), start("c", third))
	})
}
