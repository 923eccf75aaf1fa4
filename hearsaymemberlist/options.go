package hearsaymemberlist

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/hashicorp/memberlist"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// Mode is the step of the move at which a node runs.
type Mode string

const (
	// Both is step 1. hearsay decides about the members that have it, and the original about the others.
	Both Mode = "both"
	// Alone is step 2. The original has no members, and so sends no probes. A node that meets plain memberlist logs an
	// error, and continues in Both.
	Alone Mode = "alone"
)

// Options are the settings that memberlist.Config has no field for. The zero value is valid.
type Options struct {
	// Mode is by default the value of the environment variable HEARSAY_MEMBERLIST, and Both without it.
	Mode Mode
	// Config has further settings of the hearsay node, such as Zone, Services or AdditionalTransports. NodeID, Cluster,
	// Transport and Advertise come from memberlist.Config and must be empty. So do the intervals, PauseTolerance and
	// Logger, unless they are set here.
	Config hearsay.Config
}

// resolve returns the options with their mode, or all reasons why a node cannot start with them and conf.
func (o Options) resolve(conf *memberlist.Config) (Options, error) {
	var problems []error
	check := func(isWrong bool, format string, args ...any) {
		if isWrong {
			problems = append(problems, fmt.Errorf(format, args...))
		}
	}
	source, c := "Options.Mode", o.Config
	if o.Mode == "" {
		source, o.Mode = "HEARSAY_MEMBERLIST", cmp.Or(Mode(os.Getenv("HEARSAY_MEMBERLIST")), Both)
	}
	check(o.Mode != Both && o.Mode != Alone, "%s is %q: set it to both or alone", source, o.Mode)
	check(c.NodeID != "" || c.Cluster != "" || c.Transport != nil || c.Advertise.IsValid() || c.Observer,
		"Options.Config has NodeID, Cluster, Transport, Advertise or Observer: remove it, because memberlist.Config decides these")
	check(conf.DelegateProtocolMax&hasHearsay != 0,
		"DelegateProtocolMax is %d: use versions below 128, because the top bit tells others that a node has hearsay", conf.DelegateProtocolMax)
	check(conf.Logger != nil && conf.LogOutput != nil, "LogOutput and Logger are both set: remove one")
	return o, errors.Join(problems...)
}

// The limits of hearsay's timers. Larger and smaller values of memberlist.Config are cut to them.
const (
	minProbeInterval = 10 * time.Millisecond
	maxProbeInterval = time.Minute
	maxPauseProbes   = 100
)

// hearsayConfig returns the configuration of the hearsay node, without its transport and its logger.
func (o Options) hearsayConfig(conf *memberlist.Config, self netip.AddrPort) hearsay.Config {
	c := o.Config
	c.NodeID, c.Cluster, c.Advertise = idOf(conf.Name, self), clusterOf(conf.Label), self
	c.Services, c.Labels = with(c.Services, serviceName, self.String()), with(c.Labels, nameLabel, encode([]byte(conf.Name)))
	probe := cmp.Or(c.ProbeInterval, min(max(cmp.Or(conf.ProbeInterval, time.Second), minProbeInterval), maxProbeInterval))
	pause := probe * time.Duration(min(conf.SuspicionMult-1, maxPauseProbes))
	if o.Mode == Both {
		pause -= conf.ProbeTimeout // the original's Ping, which confirms a death, waits this long
	}
	c.ProbeInterval, c.PauseTolerance = probe, cmp.Or(c.PauseTolerance, max(pause, probe))
	c.GossipInterval = cmp.Or(c.GossipInterval, max(min(cmp.Or(conf.GossipInterval, probe), probe/5), time.Millisecond))
	return c
}

// framing is at least what a packet has besides hearsay's envelope and the label.
const framing = 64

// udpConfig returns the configuration of hearsay's transport, without its keys.
func udpConfig(conf *memberlist.Config, conn net.PacketConn) udp.Config {
	size := min(max(conf.UDPBufferSize-framing-len(conf.Label), udp.MinMaxDatagramBytes), udp.DefaultMaxDatagramBytes)
	c := udp.Config{Conn: conn, MaxDatagramBytes: size}
	for _, allowed := range conf.CIDRsAllowed {
		prefix, _ := netip.ParsePrefix(allowed.String()) // Start refuses an invalid one
		c.Filter.Allow = append(c.Filter.Allow, prefix.Masked())
	}
	return c
}

// notHonoured returns the settings of conf that differ from the original's presets, and that hearsay does not follow.
func notHonoured(conf *memberlist.Config, mode Mode) (settings []string) {
	add := func(applies bool, setting string) {
		if applies {
			settings = append(settings, setting)
		}
	}
	lan, wan, local := memberlist.DefaultLANConfig(), memberlist.DefaultWANConfig(), memberlist.DefaultLocalConfig()
	toDead := conf.GossipToTheDeadTime
	add(conf.IndirectChecks != lan.IndirectChecks && conf.IndirectChecks != local.IndirectChecks, "IndirectChecks (it asks 3 members)")
	add(conf.SuspicionMaxTimeoutMult != lan.SuspicionMaxTimeoutMult, "SuspicionMaxTimeoutMult (it waits 5 times as long for too few accusers)")
	add(conf.AwarenessMaxMultiplier != lan.AwarenessMaxMultiplier, "AwarenessMaxMultiplier (an overloaded node accuses nobody)")
	add(toDead != lan.GossipToTheDeadTime && toDead != wan.GossipToTheDeadTime && toDead != local.GossipToTheDeadTime,
		"GossipToTheDeadTime (it contacts dead members for 7 days)")
	add(conf.DeadNodeReclaimTime != 0, "DeadNodeReclaimTime (a name is free when its holder does not answer)")
	add(conf.ProbeInterval < minProbeInterval || conf.ProbeInterval > maxProbeInterval, "ProbeInterval (it takes 10ms to 1m, and 1s for 0)")
	add(conf.SuspicionMult-1 > maxPauseProbes, "SuspicionMult (it waits for at most 100 probe intervals)")
	add(conf.UDPBufferSize-framing-len(conf.Label) < udp.MinMaxDatagramBytes, "UDPBufferSize (its packets take up to 576 bytes and the label)")
	add(conf.SkipInboundLabelCheck, "SkipInboundLabelCheck (it needs equal labels, so change them in the mode both)")
	add(conf.EncryptionEnabled() && conf.GossipVerifyIncoming && !conf.GossipVerifyOutgoing, "GossipVerifyOutgoing (it encrypts while GossipVerifyIncoming is set)")
	add(conf.EncryptionEnabled() && len(conf.Keyring.GetKeys()) > udp.MaxKeys, "Keyring (it uses the first 2 and the last 6 keys)")
	add(conf.Merge != nil && mode == Alone, "Merge (the delegate sees only the other node of a Join)")
	return settings
}

// idOf returns the node ID of a process. With the address in it, two processes with one name can both run, as they do
// in the original, and a restart at a new address is a new member.
func idOf(name string, address netip.AddrPort) string { return fit(name + "@" + address.String()) }

// clusterOf returns the name of the hearsay cluster for a label.
func clusterOf(label string) string {
	if label == "" {
		return "memberlist"
	}
	return fit("memberlist/" + label)
}

// fit returns a text as it is if hearsay accepts it as a name, and otherwise its start and its hash.
func fit(text string) string {
	if len(text) <= transport.MaxNameBytes && utf8.ValidString(text) {
		return text
	}
	sum := sha256.Sum256([]byte(text))
	hash := fmt.Sprintf("#%x", sum[:8])
	return strings.ToValidUTF8(text[:min(len(text), transport.MaxNameBytes-len(hash))], "") + hash
}

// with returns a copy of a map with one more entry.
func with(entries map[string]string, key, value string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, entries)
	all[key] = value
	return all
}
