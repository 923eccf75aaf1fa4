package hearsaymemberlist

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// Mode is the migration step that a node is in.
type Mode string

// The modes, in migration order.
const (
	Both  Mode = "both"  // hearsay tracks the members that run it, and memberlist tracks the rest
	Alone Mode = "alone" // memberlist only carries messages; the node falls back to Both if it meets plain memberlist
)

// Options are the settings that memberlist.Config has no field for. The zero value is valid.
type Options struct {
	// Mode is Both by default. The environment variable HEARSAY_MEMBERLIST overrides it.
	Mode Mode
	// Config holds additional settings for the hearsay node, such as Zone or Services. NodeID, Cluster, Transport and
	// Advertise must be empty, because they come from memberlist.Config. So do the defaults for the intervals,
	// PauseTolerance and Logger.
	Config hearsay.Config
}

// The limits of hearsay's timers, and the bytes of its packets besides the label and the envelope.
const minProbe, maxProbe, maxPauseProbes, framing = 10 * time.Millisecond, time.Minute, 100, 64

// hearsayConfig translates conf for hearsay. keys are nil if conf has none.
func (o Options) hearsayConfig(conf *memberlist.Config, on *conn, keys *udp.Keyring) hearsay.Config {
	if bind, _ := netip.ParseAddr(conf.BindAddr); bind.IsUnspecified() {
		on.local = netip.AddrPortFrom(netip.IPv6Unspecified(), on.local.Port())
	}
	t := udp.Config{Conn: on, Keys: keys, Insecure: keys == nil}
	t.MaxDatagramBytes = min(max(conf.UDPBufferSize-framing-len(conf.Label), udp.MinMaxDatagramBytes), udp.DefaultMaxDatagramBytes)
	if keys != nil && !conf.GossipVerifyIncoming {
		t.Plaintext = map[bool]udp.Plaintext{false: udp.PlaintextSend, true: udp.PlaintextAccept}[conf.GossipVerifyOutgoing]
	}
	for _, allowed := range conf.CIDRsAllowed {
		prefix, _ := netip.ParsePrefix(allowed.String()) // Start refuses an invalid one
		t.Filter.Allow = append(t.Filter.Allow, prefix.Masked())
	}
	c, self := o.Config, on.port.self
	c.NodeID, c.Cluster, c.Advertise, c.Transport = idOf(conf.Name, self), clusterOf(conf.Label), self, t
	c.Services = maps.Collect(maps.All(c.Services))
	c.Services[serviceName] = self.String()
	probe := cmp.Or(c.ProbeInterval, min(max(cmp.Or(conf.ProbeInterval, time.Second), minProbe), maxProbe))
	c.PauseTolerance = cmp.Or(c.PauseTolerance, probe*time.Duration(min(max(conf.SuspicionMult-1, 1), maxPauseProbes)))
	c.ProbeInterval, c.QuickReturn = probe, true // in the original, a member is back as soon as it answers
	c.GossipInterval = cmp.Or(c.GossipInterval, max(min(cmp.Or(conf.GossipInterval, probe), probe/5), time.Millisecond))
	return c
}

// notHonoured returns the settings of conf that differ from the original's presets, and what hearsay does instead.
func (o Options) notHonoured(c *memberlist.Config) []string {
	lan, wan, local := memberlist.DefaultLANConfig(), memberlist.DefaultWANConfig(), memberlist.DefaultLocalConfig()
	toDead, isEncrypted := []time.Duration{lan.GossipToTheDeadTime, wan.GossipToTheDeadTime, local.GossipToTheDeadTime}, c.EncryptionEnabled()
	settings := map[string]bool{
		"AwarenessMaxMultiplier (it measures its timeouts)":          c.AwarenessMaxMultiplier != lan.AwarenessMaxMultiplier,
		"DeadNodeReclaimTime (an unresponsive node loses its name)":  c.DeadNodeReclaimTime != 0,
		"GossipToTheDeadTime (7 days; a Label keeps clusters apart)": !slices.Contains(toDead, c.GossipToTheDeadTime) || !isEncrypted && c.Label == "",
		"GossipVerifyOutgoing (it follows GossipVerifyIncoming)":     isEncrypted && c.GossipVerifyIncoming && !c.GossipVerifyOutgoing,
		"IndirectChecks (it asks 3 members)":                         c.IndirectChecks != lan.IndirectChecks && c.IndirectChecks != local.IndirectChecks,
		"Keyring (it uses the first 2 and the last 6 keys)":          isEncrypted && len(c.Keyring.GetKeys()) > udp.MaxKeys,
		"Merge (it sees only the other node of a Join)":              c.Merge != nil && o.Mode == Alone,
		"ProbeInterval (it takes 10ms to 1m, and 1s for 0)":          c.ProbeInterval < minProbe || c.ProbeInterval > maxProbe,
		"SkipInboundLabelCheck (it needs equal labels)":              c.SkipInboundLabelCheck,
		"SuspicionMaxTimeoutMult (it uses 5)":                        c.SuspicionMaxTimeoutMult != lan.SuspicionMaxTimeoutMult,
		"SuspicionMult (it waits up to 100 probe intervals)":         c.SuspicionMult-1 > maxPauseProbes,
		"UDPBufferSize (it needs 576 bytes and the label)":           c.UDPBufferSize-framing-len(c.Label) < udp.MinMaxDatagramBytes,
	}
	maps.DeleteFunc(settings, func(_ string, applies bool) bool { return !applies })
	return slices.Sorted(maps.Keys(settings))
}
