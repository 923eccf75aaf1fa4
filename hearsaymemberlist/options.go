package hearsaymemberlist

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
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

// resolve fills in the mode, and returns the reason why a node cannot start with the options and conf.
func (o *Options) resolve(conf *memberlist.Config) error {
	o.Mode = cmp.Or(Mode(os.Getenv("HEARSAY_MEMBERLIST")), o.Mode, Both)
	switch c := o.Config; {
	case o.Mode != Both && o.Mode != Alone:
		return fmt.Errorf("the mode is %q: set HEARSAY_MEMBERLIST or Options.Mode to both or alone", o.Mode)
	case c.NodeID != "", c.Cluster != "", c.Transport != nil, c.Advertise.IsValid(), c.Observer:
		return errors.New("Options.Config has NodeID, Cluster, Transport, Advertise or Observer: remove it, because memberlist.Config decides these")
	case conf.DelegateProtocolMax&hearsayBit != 0:
		return fmt.Errorf("DelegateProtocolMax is %d: use versions below 128, because the top bit says that a node has hearsay", conf.DelegateProtocolMax)
	}
	return nil
}

// The limits of hearsay's timers.
const (
	minProbe       = 10 * time.Millisecond
	maxProbe       = time.Minute
	maxPauseProbes = 100
)

// framing is the room in a packet for what surrounds hearsay's envelope, besides the label.
const framing = 64

// hearsayConfig translates conf for hearsay. keys are nil if conf has none.
func (o Options) hearsayConfig(conf *memberlist.Config, on *conn, keys *udp.Keyring) hearsay.Config {
	c, self := o.Config, on.port.self
	c.NodeID = idOf(conf.Name, self)
	c.Cluster = clusterOf(conf.Label)
	c.Advertise = self
	c.Transport = udpConfig(conf, on, keys)
	c.Services = maps.Collect(maps.All(c.Services)) // a copy that is never nil
	c.Services[serviceName] = self.String()
	c.QuickReturn = true // in the original, a member is back as soon as it answers

	if c.ProbeInterval == 0 {
		c.ProbeInterval = clamp(cmp.Or(conf.ProbeInterval, time.Second), minProbe, maxProbe)
	}
	if c.PauseTolerance == 0 {
		c.PauseTolerance = c.ProbeInterval * time.Duration(clamp(conf.SuspicionMult-1, 1, maxPauseProbes))
	}
	if c.GossipInterval == 0 {
		c.GossipInterval = clamp(cmp.Or(conf.GossipInterval, c.ProbeInterval), time.Millisecond, c.ProbeInterval/5)
	}
	return c
}

// udpConfig translates the settings of conf that concern packets.
func udpConfig(conf *memberlist.Config, on *conn, keys *udp.Keyring) udp.Config {
	if bind, _ := netip.ParseAddr(conf.BindAddr); bind.IsUnspecified() {
		on.local = netip.AddrPortFrom(netip.IPv6Unspecified(), on.local.Port())
	}
	t := udp.Config{Conn: on, Keys: keys, Insecure: keys == nil}
	t.MaxDatagramBytes = clamp(conf.UDPBufferSize-framing-len(conf.Label), udp.MinMaxDatagramBytes, udp.DefaultMaxDatagramBytes)
	if keys != nil && !conf.GossipVerifyIncoming {
		t.Plaintext = udp.PlaintextSend
		if conf.GossipVerifyOutgoing {
			t.Plaintext = udp.PlaintextAccept
		}
	}
	for _, allowed := range conf.CIDRsAllowed {
		prefix, _ := netip.ParsePrefix(allowed.String()) // Start refuses an invalid one
		t.Filter.Allow = append(t.Filter.Allow, prefix.Masked())
	}
	return t
}

func clamp[T cmp.Ordered](value, lowest, highest T) T { return max(min(value, highest), lowest) }

// notHonoured returns the settings of conf that differ from the original's presets, and what hearsay does instead.
func (o Options) notHonoured(c *memberlist.Config) []string {
	lan, wan, local := memberlist.DefaultLANConfig(), memberlist.DefaultWANConfig(), memberlist.DefaultLocalConfig()
	toDead := []time.Duration{lan.GossipToTheDeadTime, wan.GossipToTheDeadTime, local.GossipToTheDeadTime}
	isEncrypted := c.EncryptionEnabled()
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
