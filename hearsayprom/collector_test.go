package hearsayprom_test

import (
	"net/http/httptest"
	"net/netip"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/hearsayprom"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/status"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// ended returns a node whose metrics no longer change.
func ended(t *testing.T, id string) *hearsay.Node {
	t.Helper()
	socket, err := new(memnet.Network).ListenPacket(netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	node, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: id, Cluster: "test", Transport: udp.Config{Conn: socket, Insecure: true}})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	if _, err := node.WaitConverged(t.Context()); err != nil { // a sample of the histogram
		t.Fatal(err)
	}
	return node
}

func TestRegistryHasTheMetricsOfStatus(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node, page := ended(t, `a "b"`), httptest.NewRecorder()
		status.Metrics(node).ServeHTTP(page, httptest.NewRequest("GET", "/", nil))
		sorted := regexp.MustCompile(`(network="\w+"),(cause="\w+")`).ReplaceAllString(page.Body.String(), "$2,$1")
		if err := testutil.CollectAndCompare(hearsayprom.NewCollector(node), strings.NewReader(sorted)); err != nil {
			t.Error(err)
		}
	})
}

func TestNodesOfOneProcessShareARegistry(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		registry := prometheus.NewPedanticRegistry()
		for _, id := range []string{"a", "b"} {
			prometheus.WrapRegistererWith(prometheus.Labels{"hearsay_node": id}, registry).MustRegister(hearsayprom.NewCollector(ended(t, id)))
		}
		if count, err := testutil.GatherAndCount(registry, "hearsay_joined"); err != nil || count != 2 {
			t.Errorf("%d series, %v", count, err)
		}
	})
}

func TestCollectorOfAnEndedNodeCanBeReplaced(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		registry, old := prometheus.NewPedanticRegistry(), hearsayprom.NewCollector(ended(t, "a"))
		registry.MustRegister(old)
		if !registry.Unregister(old) {
			t.Error("the collector stays registered")
		}
		registry.MustRegister(hearsayprom.NewCollector(ended(t, "a")))
		if count, err := testutil.GatherAndCount(registry, "hearsay_joined"); err != nil || count != 1 {
			t.Errorf("%d series, %v", count, err)
		}
	})
}
