package memory_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

func TestNewNetworkValidatesItsConfig(t *testing.T) {
	tests := []struct {
		name    string
		config  memory.NetworkConfig
		mention string // part of the error; empty if config is valid
	}{
		{"zero value", memory.NetworkConfig{}, ""},
		{"smallest budget", memory.NetworkConfig{DatagramBudget: 64}, ""},
		{"budget below the minimum", memory.NetworkConfig{DatagramBudget: 63}, "DatagramBudget"},
		{"negative budget", memory.NetworkConfig{DatagramBudget: -1}, "DatagramBudget"},
		{"budget above maximum", memory.NetworkConfig{DatagramBudget: 1000, MaxEnvelopeBytes: 999}, "DatagramBudget"},
		{"large budget raises the default maximum", memory.NetworkConfig{DatagramBudget: 1 << 20}, ""},
		{"maximum above its limit", memory.NetworkConfig{MaxEnvelopeBytes: bounds.MaxMemoryEnvelopeBytes + 1}, "MaxEnvelopeBytes"},
		{"negative queue", memory.NetworkConfig{QueueEnvelopes: -1}, "QueueEnvelopes"},
		{"queue above its limit", memory.NetworkConfig{QueueEnvelopes: bounds.MaxMemoryQueueEnvelopes + 1}, "QueueEnvelopes"},
		{"negative latency", memory.NetworkConfig{Link: memory.Link{Latency: -1}}, "Latency"},
		{"negative spread", memory.NetworkConfig{Link: memory.Link{Spread: -time.Second}}, "Spread"},
		{"unknown jitter", memory.NetworkConfig{Link: memory.Link{Jitter: 9}}, "Jitter"},
		{"loss of 1", memory.NetworkConfig{Link: memory.Link{Loss: 1}}, ""},
		{"loss above 1", memory.NetworkConfig{Link: memory.Link{Loss: 1.01}}, "Loss"},
		{"negative loss", memory.NetworkConfig{Link: memory.Link{Loss: -0.1}}, "Loss"},
		{"negative duplication", memory.NetworkConfig{Link: memory.Link{Duplicate: -0.1}}, "Duplicate"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := memory.NewNetwork(test.config)
			if test.mention == "" && err != nil || test.mention != "" && (err == nil || !strings.Contains(err.Error(), test.mention)) {
				t.Errorf("error %v, want one about %q", err, test.mention)
			}
		})
	}
}

func TestOpenReportsEveryProblem(t *testing.T) {
	_, err := memory.Config{
		Address: netip.MustParseAddrPort("224.0.0.1:1"),
		Filter:  transport.Filter{Allow: []netip.Prefix{{}}},
	}.Open(transport.LocalNode{})
	if err == nil {
		t.Fatal("an invalid config has no error")
	}
	for _, want := range []string{"Network", "Address", "Allow[0]", "NodeID", "Cluster"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("error %q does not mention %s", err, want)
		}
	}
	network := newNetwork(t, memory.NetworkConfig{})
	if _, err := (memory.Config{Network: network, InboxSlots: -1}).Open(transporttest.LocalNode("a")); err == nil {
		t.Error("a negative InboxSlots has no error")
	}
}
