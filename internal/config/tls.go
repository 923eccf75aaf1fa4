package config

import (
	"fmt"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// This file checks that QUIC and TCP have their certificates, and warns where a node protects less than its settings suggest.

// certificateFiles are the names of the settings that TLS needs, in the sections tls, quic and tcp.
var certificateFiles = []string{"cert_file", "key_file", "ca_file"}

// udpKeySettings are to UDP what the section tls is to the other transports.
var udpKeySettings = []string{"udp.key_file", "udp.reload_interval", "udp.insecure"}

// hasTLS reports whether the section tls names a file. Such a configuration is meant for any transport, so the key of UDP
// is no mistake on a node without UDP.
func (s *Settings) hasTLS() bool {
	_, ok := s.firstCertificateFile(tlsSection)
	return ok
}

// firstCertificateFile returns the place of one of a section's certificateFiles, or false if it has none.
func (s *Settings) firstCertificateFile(section string) (at Problem, ok bool) {
	for _, file := range certificateFiles {
		if found, isSet := s.places[section+"."+file]; isSet {
			return found.Problem, true
		}
	}
	return Problem{}, false
}

// checkCertificates reports the files that a transport lacks, in the section that has the others. name is the source of
// problems without a place.
func (r *reader) checkCertificates(name, transport string) {
	_, hasSome := r.settings.firstCertificateFile(transport)
	if !hasSome && !r.hasExplainedCertificates {
		r.report(Problem{Source: name, Field: transport + ".cert_file"}, r.missingCertificates(transport))
		r.hasExplainedCertificates = true
	}
	section := transport
	if r.settings.hasTLS() {
		section = tlsSection
	}
	for _, file := range certificateFiles {
		row, _ := r.find(transport + "." + file)
		switch at := (Problem{Source: name, Field: section + "." + file}); {
		case r.isSet(row.key): // the transport checks it
		case hasSome:
			r.reportSetting(row.key, at, "is missing: "+lowerFirst(row.description))
		default: // one problem stands for all three files
			r.places[row.key] = place{Problem: at, isReported: true}
		}
	}
}

// missingCertificates describes how to create and configure certificates. Its lines have no indent, which would
// change their meaning in a file.
func (r *reader) missingCertificates(transport string) string {
	s, cause := r.settings, strings.ToUpper(transport)+" needs a certificate for each node"
	if r.isSet("udp.key_file") {
		cause += ", and cannot use the shared key of UDP"
	}
	selected := r.places["additional_transports"].Problem
	if s.Transport == transport {
		selected = r.places["transport"].Problem
	}
	flags := "-cluster " + notation.ShellWord(s.Node.Cluster) + " -dir " + notation.ShellWord(s.resolvePath("certs"))
	text := fmt.Sprintf(`is missing: %s. Create one CA for the whole cluster, and a certificate for each node:

hearsay cert ca %s
hearsay cert node %[2]s -id %s

Then add:

%s`, cause, flags, notation.ShellWord(s.Node.NodeID),
		r.spell(selected, "tls.ca_file=certs/ca.pem", "tls.cert_file=certs/{node_id}.pem", "tls.key_file=certs/{node_id}.key"))
	if s.uses("quic") {
		return text
	}
	return text + "\n\nOr, for plaintext inside a service mesh that encrypts and authenticates, add " + r.spell(selected, "tcp.insecure=true")
}

// spell returns "key=value" pairs in the notation of the source of a place.
func (r *reader) spell(at Problem, pairs ...string) string {
	var words []string
	separator := " "
	for _, pair := range pairs {
		switch key, value, _ := strings.Cut(pair, "="); {
		case at.Line > 0:
			if isFlow(value) { // an IPv6 address
				value = `"` + value + `"`
			}
			pair, separator = key+": "+value, "\n"
		case at.Source == sourceEnvironment:
			pair = Setting{key: key}.variable() + "=" + value
		case r.settings.isForAgent():
			pair = "-set " + pair
		}
		words = append(words, pair)
	}
	return strings.Join(words, separator)
}

// udpKeyRemedy is the remedy for a node that has the section tls, and runs UDP without a key.
const udpKeyRemedy = `set udp.key_file to a file that "hearsay keygen -file FILE" creates, or use the transport quic or tcp instead of udp`

// warnAboutPlaintext warns about a transport without encryption on a node that has the section tls. UDP on a loopback
// address that the user has chosen gets no warning.
func (r *reader) warnAboutPlaintext() {
	s := r.settings
	at, hasTLS := s.firstCertificateFile(tlsSection)
	if !hasTLS {
		return
	}
	if s.uses("tcp") && s.TCP.Insecure {
		r.warn(at, "does not protect TCP, because tcp.insecure turns TLS off: remove one of them")
	}
	if !s.uses("udp") {
		return
	}
	switch isLocal := s.UDP.Listen.Addr().IsLoopback(); {
	case isLocal && !r.isSet("udp.listen"):
		r.warn(at, "does not apply to UDP, which has no key and so reaches only this host: %s", udpKeyRemedy)
	case isLocal: // no plaintext leaves the host
	case s.UDP.Insecure:
		r.warn(at, "does not protect UDP, which runs in plaintext on %v: remove udp.insecure, and %s", s.UDP.Listen, udpKeyRemedy)
	case s.UDP.Plaintext == udp.PlaintextSend, s.UDP.Plaintext == udp.PlaintextAccept:
		r.warn(at, "does not protect UDP, which accepts plaintext on %v: remove udp.plaintext when all nodes encrypt", s.UDP.Listen)
	}
}

// warnAboutTCP warns where TCP protects less than the settings suggest.
func (r *reader) warnAboutTCP() {
	s := r.settings
	if !s.uses("tcp") {
		return
	}
	for _, other := range s.transports() {
		if s.TCP.Insecure && (other == "quic" || other == "udp" && !s.UDP.Insecure) {
			r.warn(r.places["tcp.insecure"].Problem, "%s is encrypted, but any host that reaches %v over TCP can join in plaintext: "+
				"give TCP certificates instead, unless a service mesh protects the port", other, s.TCP.Listen)
		}
	}
	advertised := s.Node.AdvertiseBy["tcp"]
	if !advertised.IsValid() {
		advertised = s.Node.Advertise
	}
	isBehindProxy := s.TCP.Listen.Addr().IsLoopback() && advertised.IsValid() && !advertised.Addr().IsLoopback()
	for _, key := range []string{"tcp.allow", "tcp.deny"} {
		if at := r.places[key]; isBehindProxy && len(at.values) > 0 {
			r.warn(at.Problem, "cannot tell peers apart over TCP, because all connections to %v come from a proxy on this host: "+
				"filter in the proxy, and set %s to []", s.TCP.Listen, key)
		}
	}
}
