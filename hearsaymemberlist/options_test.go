package hearsaymemberlist

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hearsay-gossip/hearsay"
)

func TestCreateNamesWhatIsWrongAndLeavesNothing(t *testing.T) {
	for want, spoil := range map[string]func(*program){
		`the mode is "Both": set HEARSAY_MEMBERLIST`: func(p *program) { p.mode = "Both" },
		"Options.Config has NodeID":                  func(p *program) { p.options.Config.NodeID = "n1" },
		"DelegateProtocolMax is 200: use":            func(p *program) { p.conf.DelegateProtocolMax = 200 },
		"key size":                                   func(p *program) { p.conf.SecretKey = []byte("short") },
		"Zone is":                                    func(p *program) { p.options.Config.Zone = strings.Repeat("z", 65) },
	} {
		simulate(t, func(c *cluster) {
			p := newProgram("n1", Both)
			p.conf.Transport = c.listen(addressAt(1))
			spoil(p)
			if err := p.create(); err == nil || !strings.Contains(err.Error(), want) || p.has("event:") {
				c.Errorf("got %v and %q, want %q", err, p.lines("event:"), want)
			}
		})
	}
}

func TestEnvironmentOverridesTheMode(t *testing.T) {
	for _, test := range []struct{ variable, option, want Mode }{{"", "", Both}, {Alone, "", Alone}, {"", Alone, Alone}, {Both, Alone, Both}} {
		t.Setenv("HEARSAY_MEMBERLIST", string(test.variable))
		simulate(t, func(c *cluster) {
			node := c.create("n1", 1, test.option).bridge().Node()
			if own, _ := node.Metadata().Of(node.ID()); Mode(own.Labels[modeLabel]) != test.want {
				c.Errorf("%+v: the labels are %v", test, own.Labels)
			}
		})
	}
}

func TestPresetsWithALabelGiveNoWarning(t *testing.T) {
	for _, conf := range []*memberlist.Config{memberlist.DefaultLANConfig(), memberlist.DefaultWANConfig(), memberlist.DefaultLocalConfig()} {
		// Without a label or a key, the address of a dead member can lead into another cluster.
		if settings := (Options{Mode: Alone}).notHonoured(conf); len(settings) != 1 {
			t.Errorf("without a label: %v", settings)
		}
		conf.Label = "prod"
		if settings := (Options{Mode: Alone}).notHonoured(conf); len(settings) > 0 {
			t.Error(settings)
		}
	}
}

func TestOneWarningNamesAllSettingsThatAreNotHonoured(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.configure = func(p *program) {
			conf := p.conf
			conf.AwarenessMaxMultiplier, conf.DeadNodeReclaimTime, conf.GossipToTheDeadTime, conf.GossipVerifyOutgoing = 2, time.Second, time.Hour, false
			conf.IndirectChecks, conf.Merge, conf.ProbeInterval, conf.SkipInboundLabelCheck = 0, refusal(nil), 0, true
			conf.SuspicionMaxTimeoutMult, conf.SuspicionMult, conf.UDPBufferSize = 2, 500, 400
			conf.Keyring, _ = memberlist.NewKeyring(nil, secret)
			for _, c := range "abcdefgh" {
				_ = conf.Keyring.AddKey([]byte(strings.Repeat(string(c), 16)))
			}
		}
		lines := c.create("n1", 1, Alone).lines("honour")
		for _, setting := range strings.Fields(`AwarenessMaxMultiplier DeadNodeReclaimTime GossipToTheDeadTime GossipVerifyOutgoing IndirectChecks
			Keyring Merge ProbeInterval SkipInboundLabelCheck SuspicionMaxTimeoutMult SuspicionMult UDPBufferSize`) {
			if len(lines) != 1 || !strings.Contains(lines[0], "[WARN]") || !strings.Contains(lines[0], " "+setting+" (") {
				c.Fatalf("%s is missing in %q", setting, lines)
			}
		}
	})
}

// hearsay refuses timers outside its limits, and the original has none.
func TestAllTimersOfTheOriginalGiveAValidConfiguration(t *testing.T) {
	durations := []time.Duration{-1, 0, 1, time.Millisecond, 50 * time.Millisecond, time.Second, time.Hour}
	on := &conn{port: &port{self: netip.MustParseAddrPort(addressAt(1))}}
	for _, probe := range durations {
		for _, other := range durations {
			for _, mult := range []int{-1, 0, 1, 4, 101, 1 << 30} {
				conf := &memberlist.Config{ProbeInterval: probe, GossipInterval: other, ProbeTimeout: other, SuspicionMult: mult}
				if err := (Options{Mode: Both}).hearsayConfig(conf, on, nil).Validate(); err != nil {
					t.Errorf("%v, %v, %d: %v", probe, other, mult, err)
				}
			}
		}
	}
}

func TestOptionsConfigReachesOtherMembers(t *testing.T) {
	simulate(t, func(c *cluster) {
		services := map[string]string{"http": "8080"}
		c.configure = func(p *program) {
			p.options.Config = hearsay.Config{Zone: "east", Services: services, Roles: []string{"web"}}
		}
		node := c.form(Both, Both)[0].bridge().Node()
		other, _ := node.View().Get("n2@192.0.2.2:7946")
		state, _ := node.Metadata().Of(other.ID)
		if http, _ := other.Service("http"); other.Zone != "east" || http.String() != "192.0.2.2:8080" || !slices.Equal(state.Roles, []string{"web"}) || len(services) != 1 {
			c.Errorf("got %+v with %+v; the program's services are %v", other, state, services)
		}
		if gauges := node.Stats().Libraries["memberlist"].Gauges; gauges["both"] != 2 || gauges["plain"] != 0 || len(gauges) != 5 {
			c.Errorf("the gauges are %v", gauges)
		}
	})
}

// The manual has this before the last step, and on the way back from it.
func TestSeedsReplaceJoin(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.configure = func(p *program) { p.options.Config.Seeds = []string{addressAt(1), addressAt(2)} }
		third := c.create("n3", 3, Alone)
		time.Sleep(10 * time.Second)
		if third.bridge().Node().Joined() || third.NumMembers() != 1 {
			c.Errorf("without its seeds, it has joined, or shows %v", third.shows())
		}
		c.create("n1", 1, Alone)
		c.awaitComplete()
		c.expectBroadcast("without a Join")
	})
}
