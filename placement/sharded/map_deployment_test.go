package sharded

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/sim"
)

// startNewMap starts a map on disk on one member, as a release that adds the map does.
func (c *mapCluster) startNewMap(n *sim.Node) *wordMap {
	m, err := StartMap[word](n, c.configFor(n, "new", 16), batchDisk{&simDisk{store: store{}, notes: store{}}, n, store{}})
	c.check(err)
	return m
}

func findingsOf(n *sim.Node) string {
	findings, _ := n.Findings()
	return fmt.Sprint(findings)
}

func TestNewMapSaysAtOnceWhyARequestWaits(t *testing.T) {
	const reason = "not deployed on client, n1, n2"
	c := deployMap(t, 3, batched)
	first := c.hosts[0]
	m := c.startNewMap(first)
	if c.run(2 * time.Second); findingsOf(first) != "[]" {
		t.Errorf("without a request, the findings are %s", findingsOf(first))
	}

	var errs []error
	put := func() { errs = append(errs, m.Put(c.ctx, "k", &word{}, 0)) }
	first.Go(put)
	c.run(2 * tickInterval)
	if found := findingsOf(first); !strings.Contains(found, reason) || !strings.Contains(found, deploymentRemedy) {
		t.Errorf("while a request waits, the findings are %s", found)
	}
	if c.run(15 * time.Second); len(errs) > 0 {
		t.Fatalf("the request has not waited: %v", errs)
	}
	c.until(func() bool { return len(errs) == 1 })
	wantErrorText(t, errs[0], reason)
	wantErrorText(t, errs[0], deploymentRemedy)
	if !errors.Is(errs[0], hearsay.ErrNotCalled) {
		t.Errorf("the request may have run: %v", errs[0])
	}

	first.Go(put)
	c.run(5 * time.Second)
	c.startNewMap(c.hosts[1])
	c.until(func() bool { return len(errs) == 2 })
	if c.run(2 * tickInterval); errs[1] != nil || findingsOf(first) != "[]" {
		t.Errorf("with a second member, the request gets %v, and the findings are %s", errs[1], findingsOf(first))
	}
}
