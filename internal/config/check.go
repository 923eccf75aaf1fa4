package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
)

// check reports missing settings, and the problems that the packages behind the
// settings find. name is the source of problems without a place.
func (r *reader) check(name string) {
	s := r.settings
	node := s.Node
	node.Transport = s.UDP // a placeholder: checkTransport checks the selected transports
	r.reportPackage(name, "", node.Validate())
	all := s.transports()
	for i, transport := range all {
		if slices.Contains(all[:i], transport) {
			key := "additional_transports"
			r.reportSetting(key, r.places[key].Problem, fmt.Sprintf("repeats %q: remove it", transport))
			continue
		}
		r.checkTransport(name, transport)
	}
	r.checkUDPPorts()
}

// checkTransport reports the problems of one transport's settings.
func (r *reader) checkTransport(name, transport string) {
	s := r.settings
	switch transport {
	case "udp":
		c := s.UDP
		if r.places["udp.insecure"].isReported || r.places["udp.key_file"].isReported {
			c.Insecure, c.KeyFile, c.Plaintext = true, "", "" // the choice is unknown: report no problem that follows from it
		}
		needsKey := !c.Insecure && !c.Listen.Addr().IsLoopback()
		if s.hasTLS() && needsKey && c.KeyFile == "" {
			r.reportSetting("udp.key_file", Problem{Source: name, Field: "udp.key_file"},
				"is not set, and UDP cannot use the certificates of the section tls: "+udpKeyRemedy)
		}
		r.reportPackage(name, transport, c.Validate())
	case "quic":
		r.checkCertificates(name, transport)
		r.reportPackage(name, transport, s.quicConfig().Validate())
	case "tcp":
		if r.places["tcp.insecure"].isReported { // the choice is unknown: report no problem that follows from it
			return
		}
		if !s.TCP.Insecure {
			r.checkCertificates(name, transport)
		}
		r.reportPackage(name, transport, s.tcpConfig().Validate())
	case "memory":
		r.reportPackage(name, transport, s.Memory.Network.Validate())
	}
}

// reportPackage reports the error of a package's Validate. It reports the problem of a Go field at the place of its setting,
// unless that has an earlier problem.
func (r *reader) reportPackage(name, section string, err error) {
	if _, namesField := errors.AsType[*setting.Error](err); !namesField {
		if err != nil {
			r.report(Problem{Source: name, Field: section}, err.Error())
		}
		return
	}
	problem, isOne := err.(*setting.Error)
	if !isOne {
		for _, cause := range setting.Causes(err) {
			r.reportPackage(name, section, cause)
		}
		return
	}
	i := slices.IndexFunc(r.table, func(row Setting) bool {
		return row.section() == section && notation.GoField(row.key) == problem.Setting
	})
	if i < 0 {
		r.report(Problem{Source: name, Field: section}, problem.Error())
		return
	}
	key, keys := r.table[i].key, r.keysByField(section)
	at, isSet := r.places[key]
	if at.isReported {
		return
	}
	if !isSet {
		at.Problem = Problem{Source: name, Field: key}
	}
	message := problem.Predicate(func(field string) string { return cmp.Or(keys[field], field) })
	if sources := sourcesOf(at.entries); len(sources) > 0 && sources[0] != at.where() {
		message += " (the entries are from " + at.source() + ")"
	}
	r.reportSetting(key, at.Problem, message)
}

// keysByField maps the Go fields of a section to their settings.
func (r *reader) keysByField(section string) map[string]string {
	keys := map[string]string{"Resolver": "seeds_file"}
	for _, row := range r.table {
		if row.section() == section {
			keys[notation.GoField(row.key)] = r.settings.KeyOf(row.key)
		}
	}
	return keys
}

// lowerFirst returns a sentence with a small first letter, unless its first
// word is an acronym.
func lowerFirst(sentence string) string {
	first, size := utf8.DecodeRuneInString(sentence)
	second, _ := utf8.DecodeRuneInString(sentence[size:])
	if unicode.IsUpper(second) {
		return sentence
	}
	return string(unicode.ToLower(first)) + sentence[size:]
}
