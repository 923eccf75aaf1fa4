package nodetest_test

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
)

// unopened fails the test if it is opened.
type unopened struct{ t *testing.T }

func (u unopened) Open(transport.LocalNode) (transport.Transport, error) {
	u.t.Error("the transport was opened")
	return nil, errors.New("opened")
}

// mistakes contains changes that make a configuration invalid, with a part of the
// error.
var (
	longName = strings.Repeat("x", 65)
	mistakes = []struct {
		name   string
		change func(*hearsay.Config)
		want   string
	}{
		{"no id", func(c *hearsay.Config) { c.NodeID = "" }, "NodeID"},
		{"a long id", func(c *hearsay.Config) { c.NodeID = longName }, "NodeID"},
		{"an id that is not UTF-8", func(c *hearsay.Config) { c.NodeID = "\xff" }, "NodeID"},
		{"no cluster", func(c *hearsay.Config) { c.Cluster = "" }, "Cluster"},
		{"a long cluster", func(c *hearsay.Config) { c.Cluster = longName }, "Cluster"},
		{"a long zone", func(c *hearsay.Config) { c.Zone = longName }, "Zone"},
		{"no transport", func(c *hearsay.Config) { c.Transport = nil }, "Transport is missing"},
		{"a seed without port", func(c *hearsay.Config) { c.Seeds = []string{"10.0.0.1"} }, "Seeds"},
		{"a negative seed interval", func(c *hearsay.Config) { c.SeedInterval = -1 }, "SeedInterval"},
		{"a short seed interval", func(c *hearsay.Config) { c.SeedInterval = bounds.MinSeedInterval - 1 }, "SeedInterval"},
		{"a long seed interval", func(c *hearsay.Config) { c.SeedInterval = bounds.MaxSeedInterval + 1 }, "SeedInterval"},
		{"a negative tick", func(c *hearsay.Config) { c.TickInterval = -1 }, "TickInterval"},
		{"a short tick", func(c *hearsay.Config) { c.TickInterval = 10*time.Millisecond - 1 }, "TickInterval"},
		{"a long tick", func(c *hearsay.Config) { c.TickInterval = 10*time.Second + 1 }, "TickInterval"},
		{"a negative probe interval", func(c *hearsay.Config) { c.ProbeInterval = -1 }, "ProbeInterval"},
		{"a short probe interval", func(c *hearsay.Config) { c.ProbeInterval = 10*time.Millisecond - 1 }, "ProbeInterval"},
		{"a long probe interval", func(c *hearsay.Config) { c.ProbeInterval = time.Minute + 1 }, "ProbeInterval"},
		{"a negative gossip interval", func(c *hearsay.Config) { c.GossipInterval = -1 }, "GossipInterval"},
		{"a gossip interval above the probe interval", func(c *hearsay.Config) { c.GossipInterval = 2 * time.Second }, "GossipInterval"},
		{"a negative topology interval", func(c *hearsay.Config) { c.TopologyInterval = -1 }, "TopologyInterval"},
		{"a long topology interval", func(c *hearsay.Config) { c.TopologyInterval = time.Minute + 1 }, "TopologyInterval"},
		{"a negative tolerance", func(c *hearsay.Config) { c.PauseTolerance = -1 }, "PauseTolerance"},
		{"a long tolerance", func(c *hearsay.Config) { c.PauseTolerance = 100*time.Second + 1 }, "PauseTolerance"},
		{"a negative budget", func(c *hearsay.Config) { c.StateBudget = -1 }, "StateBudget"},
		{"a small budget", func(c *hearsay.Config) { c.StateBudget = 1<<10 - 1 }, "StateBudget"},
		{"a large budget", func(c *hearsay.Config) { c.StateBudget = 32<<20 + 1 }, "StateBudget"},
		{"a negative time for reaping", func(c *hearsay.Config) { c.ReapAfter = -1 }, "ReapAfter"},
		{"a long time for reaping", func(c *hearsay.Config) { c.ReapAfter = 7*24*time.Hour + 1 }, "ReapAfter"},
		{"a negative tombstone retention", func(c *hearsay.Config) { c.TombstoneRetention = -1 }, "TombstoneRetention"},
		{"a short tombstone retention", func(c *hearsay.Config) { c.TombstoneRetention = time.Minute - 1 }, "TombstoneRetention"},
		{"a long tombstone retention", func(c *hearsay.Config) { c.TombstoneRetention = 30*24*time.Hour + 1 }, "TombstoneRetention"},
		{"a role that is not UTF-8", func(c *hearsay.Config) { c.Roles = []string{"\xff"} }, "Roles"},
		{"a long name of a label", func(c *hearsay.Config) { c.Labels = map[string]string{strings.Repeat("k", 97): ""} }, "Labels"},
		{"a version that is not UTF-8", func(c *hearsay.Config) { c.AppVersion = "\xff" }, "AppVersion"},
		{"a health of no service", func(c *hearsay.Config) { c.ServiceHealth = map[string]hearsay.Health{"": 1} }, "ServiceHealth"},
		{"a service without port", func(c *hearsay.Config) { c.Services = map[string]string{"http": "10.0.0.7"} }, "Services"},
		{"a service without name", func(c *hearsay.Config) { c.Services = map[string]string{"": "80"} }, "Services"},
		{"a large counter", func(c *hearsay.Config) { c.MinCounter = 1<<32 - 1 }, "MinCounter"},
		{"an unspecified address", func(c *hearsay.Config) { c.Advertise = netip.MustParseAddrPort("0.0.0.0:7") }, "Advertise"},
		{"a multicast address", func(c *hearsay.Config) { c.Advertise = netip.MustParseAddrPort("224.0.0.1:7") }, "Advertise"},
		{"an address with a zone", func(c *hearsay.Config) { c.Advertise = netip.MustParseAddrPort("[fe80::1%eth0]:7") }, "Advertise"},
		{"nil as an additional transport", func(c *hearsay.Config) { c.AdditionalTransports = []transport.Opener{nil} }, "AdditionalTransports"},
		{"an unspecified address for a network", func(c *hearsay.Config) {
			c.AdvertiseBy = map[string]netip.AddrPort{"udp": netip.MustParseAddrPort("0.0.0.0:7")}
		}, `AdvertiseBy["udp"]`},
		{"an address without a host", func(c *hearsay.Config) { c.Advertise = netip.AddrPortFrom(netip.Addr{}, 7) }, "Advertise"},
	}
)

func TestErrorsNameTheInvalidField(t *testing.T) {
	var all hearsay.Config
	for _, test := range mistakes {
		t.Run(test.name, func(t *testing.T) {
			cfg := hearsay.Config{NodeID: "a", Cluster: "test", Transport: unopened{t}}
			if err := cfg.Validate(); err != nil {
				t.Fatalf("invalid before the change: %v", err)
			}
			test.change(&cfg)
			err := cfg.Validate()
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("Validate returns %v, want %s", err, test.want)
			}
			testenv.Virtual(t, func(t *testing.T) {
				if _, started := hearsay.Start(t.Context(), cfg); started == nil || started.Error() != err.Error() {
					t.Errorf("Start returns %v, Validate %v", started, err)
				}
			})
		})
		test.change(&all)
	}
	all.GossipInterval, all.PauseTolerance = -1, -1 // invalid for every probe interval
	message := all.Validate().Error()
	for _, test := range mistakes {
		if !strings.Contains(message, test.want) {
			t.Errorf("the error for all fields lacks %s", test.want)
		}
	}
}

func TestLimitsOfEachFieldAreValid(t *testing.T) {
	for _, cfg := range []hearsay.Config{
		{SeedInterval: bounds.MinSeedInterval, TickInterval: 10 * time.Millisecond, ProbeInterval: 10 * time.Millisecond},
		{SeedInterval: bounds.MaxSeedInterval, TickInterval: 10 * time.Second, ProbeInterval: time.Minute, MinCounter: 1<<32 - 2},
		{ProbeInterval: time.Second, GossipInterval: time.Second, TopologyInterval: time.Minute, PauseTolerance: 100 * time.Second},
		{GossipInterval: time.Millisecond, TopologyInterval: time.Millisecond, PauseTolerance: time.Second},
		{Advertise: netip.MustParseAddrPort("203.0.113.5:0"), Zone: strings.Repeat("z", 64)},
		{Seeds: []string{"localhost:7946", "[::1]:7946"}},
		{StateBudget: 1 << 10, TombstoneRetention: time.Minute, Labels: map[string]string{strings.Repeat("k", 94): "v"}},
		{StateBudget: 32 << 20, TombstoneRetention: 30 * 24 * time.Hour, Roles: []string{"web", "db"}, AppVersion: "1.0"},
		{Services: map[string]string{"http": "8080", "grpc": "[::]:9090", strings.Repeat("s", 64): "10.0.0.7:1"}},
	} {
		cfg.NodeID, cfg.Cluster, cfg.Transport = strings.Repeat("n", 64), strings.Repeat("c", 64), unopened{t}
		if err := cfg.Validate(); err != nil {
			t.Errorf("%+v: %v", cfg, err)
		}
	}
}

func TestStartReturnsTheErrorOfTheTransport(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		cause := errors.New("no such interface")
		_, err := hearsay.Start(t.Context(), hearsay.Config{
			NodeID: "a", Cluster: "test", Transport: failingOpener{cause},
		})
		if !errors.Is(err, cause) || !strings.Contains(err.Error(), "Transport") {
			t.Errorf("Start returns %v", err)
		}
	})
}

type failingOpener struct{ err error }

func (f failingOpener) Open(transport.LocalNode) (transport.Transport, error) { return nil, f.err }

func TestServicesMustFitTheStateBudget(t *testing.T) {
	cfg := hearsay.Config{NodeID: "a", Cluster: "test", Transport: unopened{t}, StateBudget: 1 << 10, Services: map[string]string{}}
	for length := 1; length < 64; length++ {
		cfg.Services[longName[:length]] = "1"
	}
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "StateBudget: the services alone take") {
		t.Error(err)
	}
}
