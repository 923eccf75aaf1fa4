package transporttest_test

import (
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

// faultVariable is the environment variable that selects the fault of a child
// process.
const faultVariable = "TRANSPORTTEST_FAULT"

// faults are defects of a transport, each with a part of the name of the test
// that must fail.
var faults = []struct {
	name, failingTest string
}{
	{"reverses the order", "polled_in_order"},
	{"loses items when a poll is full", "at_most_the_requested_number"},
	{"never signals Ready", "Ready_is_signalled"},
	{"signals Ready once", "Ready_is_signalled"},
	{"reports another source", "arrives_unchanged"},
	{"changes envelopes in Send", "belongs_to_the_sender"},
	{"accepts invalid targets", "invalid_targets"},
	{"accepts large envelopes", "larger_envelopes"},
	{"fails on an empty poll", "empty_poll"},
	{"reuses polled envelopes too early", "valid_until_the_next_poll"},
	{"leaks a goroutine", "ends_all_goroutines"},
	{"discards delivered envelopes in Close", "sends_the_accepted_envelopes"},
	{"accepts envelopes after Close", "after_Close"},
	{"returns an error from a second Close", "after_Close"},
	{"does not count", "counters"},
	{"ignores the filter", "filtered_targets"},
	{"accepts other clusters", "other_clusters"},
	{"accepts other wire versions", "other_wire_versions"},
	{"allocates", "allocates_nothing"},
	{"returns errors without a target", "refused"},
}

// The suite must fail for each fault, so each runs in its own process.
func TestSuiteDetectsFaults(t *testing.T) {
	testenv.Long(t)
	for _, fault := range faults {
		t.Run(fault.name, func(t *testing.T) {
			command := exec.Command(os.Args[0], "-test.run=^TestFaultyHub$", "-test.v", "-test.timeout="+testenv.Hung.String())
			command.Env = append(os.Environ(), faultVariable+"="+fault.name)
			output, err := command.CombinedOutput()
			if err == nil {
				t.Fatalf("the suite passes for a transport that %s", fault.name)
			}
			for line := range strings.Lines(string(output)) {
				if strings.Contains(line, "--- FAIL: TestFaultyHub/") && strings.Contains(line, fault.failingTest) {
					return
				}
			}
			if fault.name == "allocates" && strings.Contains(string(output), "the race detector allocates") {
				testenv.NotApplicable(t, "the suite skips this test under the race detector")
			}
			t.Errorf("no test named %q failed:\n%s", fault.failingTest, output)
		})
	}
}

// TestFaultyHub runs in the child processes.
func TestFaultyHub(t *testing.T) {
	fault, ok := os.LookupEnv(faultVariable)
	if !ok {
		testenv.NotApplicable(t, "TestSuiteDetectsFaults runs this test")
	}
	hub := &Hub{nodes: make(map[netip.AddrPort]*HubNode)}
	transporttest.Run(t, transporttest.Harness{
		Open: func(t testing.TB, local transport.LocalNode, options transporttest.Options) transport.Transport {
			if fault == "accepts other clusters" {
				local.Cluster = "same for all"
			}
			if fault == "accepts other wire versions" {
				local.WireMin, local.WireMax = 1, 15
			}
			if fault == "ignores the filter" {
				options.Filter = transport.Filter{}
			}
			if fault == "leaks a goroutine" {
				go func() { <-t.Context().Done() }()
			}
			node, err := hubConfig(hub, options).Open(local)
			if err != nil {
				t.Fatal(err)
			}
			return &faultyNode{HubNode: node.(*HubNode), fault: fault}
		},
		ZeroAlloc: fault == "allocates",
		Timeout:   200 * time.Millisecond,
		Synctest:  true,
	})
}

// faultyNode is a HubNode with one fault.
type faultyNode struct {
	*HubNode
	fault    string
	signals  chan struct{}
	polled   *hearsayv1.Envelope
	isClosed bool
}

func (n *faultyNode) Send(out transport.Outbound) error {
	switch n.fault {
	case "changes envelopes in Send":
		if out.Envelope != nil {
			defer func() { out.Envelope.Digest++ }()
		}
	case "accepts invalid targets":
		if _, err := transport.CanonicalTarget(out.Target); err != nil {
			return nil
		}
	case "accepts large envelopes":
		if out.Envelope != nil && out.Envelope.Size() > hubMaxBytes {
			return nil
		}
	case "returns errors without a target":
		return n.send(out)
	case "accepts envelopes after Close":
		if n.isClosed {
			return nil
		}
	}
	return n.HubNode.Send(out)
}

func (n *faultyNode) Poll(dst []transport.Inbound) (int, error) {
	count, err := n.HubNode.Poll(dst)
	switch n.fault {
	case "reverses the order":
		for i := range count / 2 {
			dst[i], dst[count-1-i] = dst[count-1-i], dst[i]
		}
	case "loses items when a poll is full":
		if count == len(dst) && count > 0 {
			_, _ = n.HubNode.Poll(make([]transport.Inbound, 1))
		}
	case "reports another source":
		for i := range dst[:count] {
			dst[i].Source = netip.MustParseAddrPort("192.0.2.77:7")
		}
	case "reuses polled envelopes too early":
		n.polled = nil
		if count == 1 {
			n.polled = dst[0].Envelope
		}
	case "fails on an empty poll":
		if count == 0 && err == nil {
			return 0, transport.ErrQueueFull
		}
	}
	return count, err
}

func (n *faultyNode) Ready() <-chan struct{} {
	switch n.fault {
	case "never signals Ready":
		return make(chan struct{}, 1)
	case "signals Ready once":
		if n.signals == nil {
			n.signals = make(chan struct{}, 1)
			n.signals <- struct{}{}
		}
		return n.signals
	}
	return n.HubNode.Ready()
}

func (n *faultyNode) Info() transport.Info {
	result := n.HubNode.Info()
	if n.polled != nil {
		n.polled.Reset() // before the next poll
	}
	if n.fault == "does not count" {
		received := result.Stats.Received // other tests wait for it
		result.Stats = transport.Stats{Received: received}
	}
	return result
}

func (n *faultyNode) Close() error {
	if n.isClosed && n.fault == "returns an error from a second Close" {
		return transport.ErrClosed
	}
	n.isClosed = true
	err := n.HubNode.Close()
	if n.fault == "discards delivered envelopes in Close" {
		n.hub.mu.Lock()
		defer n.hub.mu.Unlock()
		for _, peer := range n.hub.nodes {
			_, _ = peer.Poll(make([]transport.Inbound, 1024))
		}
	}
	return err
}
