package daemon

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

// setListen is the function of the flag -listen. The reader of the settings checks the address.
func (o *Options) setListen(address string) error {
	o.Settings = append(o.Settings, config.ListenFlag+"="+address)
	return nil
}

// remedyByFlags returns what the remedy for missing keys or certificates needs besides settings, or "".
func (a *Daemon) remedyByFlags(problems []config.Problem) string {
	lacks := func(key string) bool {
		return slices.ContainsFunc(problems, func(p config.Problem) bool { return p.Field == key })
	}
	if lacks("udp.key_file") {
		return "to accept other hosts, give -key FILE, or -insecure for plaintext"
	}
	if lacks("tcp.cert_file") || lacks("quic.cert_file") {
		if s, _, err := a.load("tls.ca_file=any", "tls.cert_file=any", "tls.key_file=any"); err == nil { // what would fail next?
			if err := a.checkUDPFlags(s); err != nil {
				return err.Error()
			}
		}
	}
	return ""
}

// takesCommonCertificate reports whether the preferred transport encrypts with the certificate of the section tls.
func takesCommonCertificate(s *config.Settings) bool {
	return config.IsCommon(s.KeyOf(s.Transport + ".cert_file"))
}

// checkUDPFlags refuses a flag that stands for a setting of UDP, if it would have no effect.
func (a *Daemon) checkUDPFlags(s *config.Settings) error {
	if slices.Contains(Networks(s), udp.NetworkName) {
		return nil
	}
	for _, key := range []string{"udp.listen", "udp.key_file", "udp.insecure"} {
		flag, isUsed := a.Names.Shorthand(key)
		isInherited := slices.ContainsFunc(s.Values(), func(v config.Value) bool { return v.Source == key })
		switch {
		case !isUsed || isInherited:
		case key == "udp.key_file" && takesCommonCertificate(s): // one command line serves every transport
		case key == "udp.listen":
			own := s.Transport + ".listen"
			return Usagef("%s has no effect, because another flag sets %s: remove it, or replace it with -set %s",
				flag, own, notation.ShellWord(own+"="+s.UDP.Listen.String()))
		default:
			return Usagef("%s is for UDP, but the transport is %[2]s: remove it, and change the settings of %[2]s in the file or with -set", flag, s.Transport)
		}
	}
	return nil
}
