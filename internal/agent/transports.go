package agent

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/config"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// Networks returns the names of a node's transports, the preferred one first.
func Networks(s *config.Settings) []string {
	return append([]string{s.Transport}, s.AdditionalTransports...)
}

// remedyByFlags returns what the remedy for missing keys or certificates needs besides settings, or "".
func (a *agent) remedyByFlags(problems []config.Problem) string {
	lacks := func(key string) bool {
		return slices.ContainsFunc(problems, func(p config.Problem) bool { return p.Field == key })
	}
	if lacks("udp.key_file") {
		return "to accept other hosts, give -key FILE, or -insecure for plaintext"
	}
	if lacks("tcp.cert_file") {
		if s, _, err := a.load("tcp.insecure=true"); err == nil { // what would fail next?
			if err := a.checkUDPFlags(s); err != nil {
				return err.Error()
			}
		}
	}
	return ""
}

// checkUDPFlags refuses a flag that stands for a setting of UDP, if it would have no effect.
func (a *agent) checkUDPFlags(s *config.Settings) error {
	if slices.Contains(Networks(s), udp.NetworkName) {
		return nil
	}
	for _, key := range []string{"udp.listen", "udp.key_file", "udp.insecure"} {
		flag, isUsed := a.Names.Shorthand(key)
		isInherited := slices.ContainsFunc(s.Values(), func(v config.Value) bool { return v.Source == key })
		switch {
		case !isUsed || isInherited:
		case key == "udp.listen" && s.Transport == "tcp":
			return usagef("%s has no effect, because TCP takes its address from tcp.listen or quic.listen if one is set: replace it with -set %s",
				flag, notation.ShellWord("tcp.listen="+s.UDP.Listen.String()))
		case key == "udp.listen" && s.Transport == "quic":
			return usagef("%s is for UDP, but the transport is quic: replace it with -set %s", flag, notation.ShellWord("quic.listen="+s.UDP.Listen.String()))
		default:
			return usagef("%s is for UDP, but the transport is %[2]s: remove it, and change the settings of %[2]s in the file or with -set", flag, s.Transport)
		}
	}
	return nil
}
