package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

// This file has the rules that relate the section tcp to the sections of the other transports.

// tcpFiles are the settings that TCP needs unless it is insecure.
var tcpFiles = []string{"tcp.cert_file", "tcp.key_file", "tcp.ca_file"}

// setTCPDefaults lets TCP inherit the settings that its section lacks. So a node that changes or adds a transport
// keeps its certificate, its port and its filter.
func (r *reader) setTCPDefaults() {
	s := r.settings
	if !slices.Contains(s.transports(), "tcp") {
		return
	}
	s.inherited = make(map[string]string)
	for _, row := range r.table {
		if row.section() == "tcp" && (!r.isSet(row.key) || r.places[row.key].isOnlyAdded) {
			r.inherit(row)
		}
	}
	if !r.isSet("tcp.listen") {
		s.TCP.Listen = netip.AddrPortFrom(allAddresses(), DefaultPort)
	}
}

// inherit gives a setting of TCP the value and the place of the first of its origins that is set. Entries that
// were added to it stay.
func (r *reader) inherit(row Setting) {
	origins := r.originsOf(row.key)
	i := slices.IndexFunc(origins, r.isSet)
	if i < 0 {
		return
	}
	at := r.places[origins[i]]
	at.values = slices.Concat(at.values, r.places[row.key].values)
	r.places[row.key], r.settings.inherited[row.key] = at, origins[i]
	if at.isReported {
		return
	}
	if err := row.set(r.settings, at.values); err != nil {
		r.reportSetting(row.key, at.Problem, err.Error())
	}
}

// originsOf returns the settings from which a setting of TCP may inherit.
func (r *reader) originsOf(key string) []string {
	switch name := strings.TrimPrefix(key, "tcp."); {
	case r.settings.TCP.Insecure && (slices.Contains(tcpFiles, key) || name == "crl_file" || name == "post_quantum"):
		return nil
	case name == "advertise" && r.isSet("tcp.listen"): // it belongs to the bound address of its section
		if section, _, ok := strings.Cut(r.settings.inherited["tcp.listen"], "."); ok {
			return []string{section + ".advertise"}
		}
		return nil
	case name == "listen", name == "advertise", name == "allow", name == "deny":
		return []string{"quic." + name, "udp." + name}
	default:
		return []string{"quic." + name}
	}
}

// checkTCP reports the problems of TCP's settings. name is the source of problems without a place.
func (r *reader) checkTCP(name string) {
	c := r.settings.tcpConfig()
	switch {
	case r.places["tcp.insecure"].isReported: // the choice is unknown: report no problem that follows from it
		return
	case !c.Insecure && !slices.ContainsFunc(tcpFiles, r.isSet):
		r.reportSetting("tcp.cert_file", Problem{Source: name, Field: "tcp.cert_file"}, r.missingCertificates())
		c.Insecure, c.PostQuantum, c.CRLFile = true, false, "" // one problem stands for all three files
	}
	r.reportPackage(name, "tcp", c.Validate())
}

// missingCertificates describes how to create and configure certificates. Its lines have no indent, which would
// change their meaning in a file.
func (r *reader) missingCertificates() string {
	s, cause := r.settings, "TCP needs a certificate for each node"
	if r.isSet("udp.key_file") {
		cause += ", and cannot use the shared key of UDP"
	}
	flags := "-cluster " + notation.ShellWord(s.Node.Cluster) + " -dir " + notation.ShellWord(s.resolvePath("certs"))
	return fmt.Sprintf(`is missing: %s. Create one CA for the whole cluster, and a certificate for each node:

hearsay cert ca %s
hearsay cert node %[2]s -id %s

Then add:

%s

Or, for plaintext inside a service mesh that encrypts and authenticates, add %s`, cause, flags, notation.ShellWord(s.Node.NodeID),
		r.spell("tcp.ca_file=certs/ca.pem", "tcp.cert_file=certs/{node_id}.pem", "tcp.key_file=certs/{node_id}.key"), r.spell("tcp.insecure=true"))
}

// spell returns "key=value" pairs in the notation of the source that has selected TCP.
func (r *reader) spell(pairs ...string) string {
	at := r.places["additional_transports"]
	if r.settings.Transport == "tcp" {
		at = r.places["transport"]
	}
	var words []string
	separator := " "
	for _, pair := range pairs {
		switch key, value, _ := strings.Cut(pair, "="); {
		case at.Line > 0:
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

// warnAboutTCP warns where TCP protects less than the settings suggest.
func (r *reader) warnAboutTCP() {
	s := r.settings
	if !slices.Contains(s.transports(), "tcp") {
		return
	}
	for _, other := range s.transports() {
		if s.TCP.Insecure && (other == "quic" || other == "udp" && !s.UDP.Insecure) {
			r.warnStrictly(r.places["tcp.insecure"].Problem, "%s is encrypted, but any host that reaches %v over TCP can join in plaintext: "+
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
			r.warnStrictly(at.Problem, "cannot tell peers apart over TCP, because all connections to %v come from a proxy on this host: "+
				"filter in the proxy, and set %s to []", s.TCP.Listen, key)
		}
	}
}
