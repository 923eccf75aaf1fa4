package transporttest_test

import (
	"net/netip"
	"testing"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

// This file tests the transport of example_test.go. Go's documentation shows that file whole only while it has no test.

func hubConfig(hub *Hub, options transporttest.Options) HubConfig {
	config := HubConfig{Hub: hub, Listen: options.Listen, Filter: options.Filter}
	if options.IPv6 && !config.Listen.IsValid() {
		config.Listen = netip.MustParseAddrPort("[2001:db8::1]:0")
	}
	return config
}

func TestHubConforms(t *testing.T) {
	hub := new(Hub)
	transporttest.Run(t, transporttest.Harness{
		Open: func(t testing.TB, local transport.LocalNode, options transporttest.Options) transport.Transport {
			node, err := hubConfig(hub, options).Open(local)
			if err != nil {
				t.Fatal(err)
			}
			return node
		},
		ClosedPort:       func(testing.TB) netip.AddrPort { return netip.MustParseAddrPort("192.0.2.9:9") },
		ClosedPortNotice: transport.NoticeUnreachable,
		Synctest:         true,
	})
}
