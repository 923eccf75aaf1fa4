package config

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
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

// reportPackage reports the error of a package's Validate. Its problems name Go
// fields. reportPackage finds the setting of each field and reports the problem
// at its place. It skips settings with an earlier problem.
func (r *reader) reportPackage(name, section string, err error) {
	for _, problem := range flatten(err) {
		text := problem.Error()
		row, message, found := r.settingOf(section, text)
		if !found {
			r.report(Problem{Source: name, Field: section}, text)
			continue
		}
		at, isSet := r.places[row.key]
		if at.isReported {
			continue
		}
		if !isSet {
			at.Problem = Problem{Source: name, Field: row.key}
		}
		message = notation.RenameFields(message, r.keysByField(section))
		if sources := sourcesOf(at.entries); len(sources) > 0 && sources[0] != at.where() {
			message += " (the entries are from " + at.source() + ")"
		}
		r.reportSetting(row.key, at.Problem, message)
	}
}

// flatten returns the single errors of joined errors, also if the joined error
// is wrapped.
func flatten(err error) []error {
	if err == nil {
		return nil
	}
	if wrapped := errors.Unwrap(err); wrapped != nil && strings.Contains(err.Error(), "\n") {
		return flatten(wrapped)
	}
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return []error{err}
	}
	var all []error
	for _, part := range joined.Unwrap() {
		all = append(all, flatten(part)...)
	}
	return all
}

// settingOf returns the setting whose Go field the text names first, and the
// text after the name.
func (r *reader) settingOf(section, text string) (Setting, string, bool) {
	var best Setting
	first, end := len(text), 0
	for _, row := range r.table {
		if row.section() != section {
			continue
		}
		if at := row.goField().FindStringIndex(text); at != nil && at[0] < first {
			best, first, end = row, at[0], at[1]
		}
	}
	rest := strings.TrimSpace(strings.TrimLeft(text[end:], ": "))
	if after, ok := strings.CutPrefix(rest, "= "); ok {
		rest = "is " + after
	}
	return best, rest, end > 0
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

// goField matches the name of the setting's Go field as a word:
// MaxDatagramBytes for udp.max_datagram_bytes.
func (s Setting) goField() *regexp.Regexp {
	return regexp.MustCompile(`\b` + notation.GoField(s.key) + `\b`)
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
