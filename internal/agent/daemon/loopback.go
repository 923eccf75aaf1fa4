package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/discovery"
	"github.com/hearsay-gossip/hearsay/internal/config"
)

// checkLoopback handles a node that listens only to this host. If -join names another host, it
// returns an error, or logs a warning if the node has a key: then the name may be one of this host.
// Such seeds in the settings get a warning.
func (a *Daemon) checkLoopback(s *config.Settings, log *slog.Logger) error {
	const key = "give -key FILE, or -insecure for plaintext"
	bound := fmt.Sprintf("the agent listens on %v and reaches only this host: give -listen :%d", s.UDP.Listen, s.UDP.Listen.Port())
	i := slices.IndexFunc(a.Seeds, isRemote)
	_, _, err := a.load("udp.listen=[::]:0")
	seed := RemoteSeed(s)
	switch needsKey, isDefault := err != nil, s.UDP.Listen.Port() == config.DefaultPort; {
	case i < 0 && seed != "" && needsKey && isDefault:
		log.Warn("a seed is on another host, but without a key the agent reaches only this host: "+key+", or set udp.key_file", "seed", seed)
	case i < 0 && seed != "" && needsKey:
		log.Warn("a seed is on another host, but "+bound+", and "+strings.TrimPrefix(key, "give "), "seed", seed)
	case i < 0 && seed != "":
		log.Warn("a seed is on another host, but "+bound, "seed", seed)
	case i < 0 && s.UDP.Insecure:
		log.Info("only nodes on this host can join; to accept other hosts, " + key)
	case i < 0 && s.UDP.KeyFile == "":
		log.Info("only nodes on this host can join, and only those of this user; to accept others, " + key)
	case i < 0:
	case s.UDP.KeyFile != "":
		log.Warn("-join names another host, but "+bound, "join", a.Seeds[i])
	case needsKey && isDefault:
		return Usagef("-join %s: without a key, the agent reaches only this host: %s", a.Seeds[i], key)
	case needsKey:
		return Usagef("-join %s: %s, and %s", a.Seeds[i], bound, strings.TrimPrefix(key, "give "))
	default:
		return Usagef("-join %s: %s", a.Seeds[i], bound)
	}
	return nil
}

// RemoteSeed returns a seed in the settings that is on another host and needs UDP, or "". It looks up no name.
func RemoteSeed(s *config.Settings) (seed string) {
	if len(s.AdditionalTransports) > 0 {
		return ""
	}
	if i := slices.IndexFunc(s.Node.Seeds, isRemote); i >= 0 {
		return s.Node.Seeds[i]
	}
	if s.SeedsFile == "" {
		return ""
	}
	found, _ := discovery.File{Path: s.SeedsFile, Port: config.DefaultPort, Lookup: anyHost{}}.Resolve(context.Background()) // the node reports errors
	if slices.ContainsFunc(found, func(a netip.AddrPort) bool { return !a.Addr().IsLoopback() }) {
		return "in " + s.SeedsFile
	}
	return ""
}

// isRemote reports whether a seed is on another host.
func isRemote(seed string) bool {
	host, _, _ := net.SplitHostPort(discovery.WithPort(seed, config.DefaultPort))
	ip, err := netip.ParseAddr(host)
	return !strings.EqualFold(host, "localhost") && (err != nil || !ip.IsLoopback())
}
