package config

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// This file lets one configuration serve every transport. The setting listen and those of the section tls are "common": a
// transport inherits them where its own section is silent. TCP also inherits from the sections of the other transports. The
// reader calls inheritAll after the last source, and checks only the transports' own settings. An inherited setting has the
// place of its origin, so a problem names what the user wrote.

// tlsSection has the common settings of QUIC and TCP.
const tlsSection = "tls"

// ListenFlag is the key under which the agent passes its flag -listen. It sets udp.listen, and so overrides a file's. Unlike
// that setting, it also takes the place of listen, and binds the preferred transport of a node without UDP.
const ListenFlag = "-listen"

// commonKey does not match a place in a file with a similar name, such as tls.yaml:3.
var commonKey = regexp.MustCompile(`^(listen|tls(\.\w+)?)$`)

// IsCommon reports whether a key is listen, the section tls or one of its settings.
func IsCommon(key string) bool {
	return commonKey.MatchString(key)
}

// KeyOf returns the common setting from which a setting has its value, or else key itself.
func (s *Settings) KeyOf(key string) string {
	if origin := s.inherited[key]; IsCommon(origin) {
		return origin
	}
	return key
}

// isInherited reports whether a transport of the node takes a value from a setting.
func (s *Settings) isInherited(key string) bool {
	for _, origin := range s.inherited {
		if origin == key {
			return true
		}
	}
	return false
}

// isOwn reports whether a source has set this very setting.
func (r *reader) isOwn(key string) bool { return r.isSet(key) && r.settings.inherited[key] == "" }

// inheritAll fills in the settings that the transports' sections lack.
func (r *reader) inheritAll() {
	s := r.settings
	s.inherited = make(map[string]string)
	r.applyListenFlag()
	for _, row := range r.table {
		isGiven := r.isSet(row.key) && !r.places[row.key].isOnlyAdded
		if !row.isOfTransport() || isGiven {
			continue
		}
		origins := r.originsOf(row.key)
		i := slices.IndexFunc(origins, r.isSet)
		switch {
		case i < 0: // the default applies
		case s.uses(row.section()):
			r.inherit(row, origins[i])
		case IsCommon(origins[i]) && !r.places[origins[i]].isReported:
			// A program may select this transport after Load. The origin has accepted the same values.
			_ = row.set(s, r.places[origins[i]].values)
		}
	}
}

// applyListenFlag lets ListenFlag override the section that would bind the preferred transport of a node without UDP. If
// another flag has set that section's address, it stays, and the agent reports the conflict.
func (r *reader) applyListenFlag() {
	s := r.settings
	key := s.Transport + ".listen"
	if !r.hasListenFlag || s.uses("udp") || r.places[key].Source == sourceFlag {
		return
	}
	keys := []string{key}
	if !s.uses("quic") && !r.isSet(key) && r.isSet("quic.listen") { // the section quic is there for TCP
		keys = append(keys, "quic.listen")
	}
	for _, key := range keys {
		if row, ok := r.find(key); ok { // memory has no such setting
			delete(r.places, key)
			r.inherit(row, "udp.listen")
		}
	}
}

// inherit gives a setting the value and the place of its origin. Entries that were added to it stay.
func (r *reader) inherit(row Setting, origin string) {
	at := r.places[origin]
	at.values = slices.Concat(at.values, r.places[row.key].values)
	r.places[row.key] = at
	r.settings.inherited[row.key] = cmp.Or(r.settings.inherited[origin], origin)
	if at.isReported {
		return
	}
	if err := row.set(r.settings, at.values); err != nil {
		r.reportSetting(row.key, at.Problem, err.Error())
	}
}

// originsOf returns the keys from which a setting of a transport may inherit, the preferred one first. Some may not exist.
func (r *reader) originsOf(key string) []string {
	switch section, name, _ := strings.Cut(key, "."); {
	case section == "tcp":
		return r.originsOfTCP(name)
	case key == "quic.listen" && r.hasListenFlag && !r.settings.uses("udp"):
		return []string{"udp.listen"}
	case name == "listen":
		return []string{"listen"}
	case section == "quic":
		return []string{"tls." + name}
	}
	return nil
}

// originsOfTCP is originsOf for a name in the section tcp. A node that changes to TCP or adds it keeps its certificate, its
// port and its filter.
func (r *reader) originsOfTCP(name string) []string {
	switch name {
	case "listen":
		if r.hasListenFlag && r.isSet("listen") {
			return []string{"udp.listen"}
		}
		if !r.settings.uses("quic") && r.places["quic.listen"].Source == sourceFlag { // it can only be meant for TCP
			return []string{"quic.listen"}
		}
		return []string{"listen", "quic.listen", "udp.listen"}
	case "advertise":
		return r.originsOfAdvertise()
	case "allow", "deny":
		return []string{"quic." + name, "udp." + name}
	case "cert_file", "key_file", "ca_file", "crl_file", "post_quantum":
		if r.settings.TCP.Insecure {
			return nil
		}
	}
	return []string{"tls." + name, "quic." + name}
}

// originsOfAdvertise returns the origins of tcp.advertise. An advertised address belongs to a bound one, so only a section
// that is bound by the same setting as TCP counts.
func (r *reader) originsOfAdvertise() (origins []string) {
	for _, section := range []string{"quic", "udp"} {
		if r.boundBy(section) == r.boundBy("tcp") {
			origins = append(origins, section+".advertise")
		}
	}
	return origins
}

// boundBy returns the setting that gives a transport its address. The default counts as listen.
func (r *reader) boundBy(transport string) string {
	key := transport + ".listen"
	if r.isOwn(key) {
		return key
	}
	return cmp.Or(r.settings.inherited[key], "listen")
}

// warnAboutOverridden warns about a common setting that all transports override, although it comes from a later
// source than theirs. Whoever writes listen=ADDRESS on a command line expects it to override the file.
func (r *reader) warnAboutOverridden() {
	for _, row := range r.table {
		at, isSet := r.places[row.key]
		if !isSet || !IsCommon(row.key) || r.settings.isInherited(row.key) {
			continue
		}
		for _, transport := range r.settings.transports() {
			key := transport + "." + strings.TrimPrefix(row.key, "tls.")
			if !r.isOwn(key) || !slices.Contains(r.originsOf(key), row.key) {
				continue
			}
			if own := r.places[key]; compareSources(at.Problem, own.Problem) > 0 {
				r.warn(at.Problem, "has no effect, because %s (from %s) overrides it: set %[1]s instead, or remove that", key, own.where())
			}
		}
	}
}

// checkUDPPorts reports that listen or the default would give UDP and QUIC the same socket.
func (r *reader) checkUDPPorts() {
	s := r.settings
	if !s.uses("udp") || !s.uses("quic") || !isSameSocket(s.UDP.Listen, s.QUIC.Listen) {
		return
	}
	// A program may change these addresses before it starts.
	isUDPByDefault := s.Transport == "udp" && !r.isSet("udp.listen")
	isUDPSettled := r.isOwn("udp.listen") || isUDPByDefault
	if isUDPSettled && r.isOwn("quic.listen") {
		return
	}
	moved, address := "quic", s.QUIC.Listen
	if r.isOwn("quic.listen") {
		moved, address = "udp", s.UDP.Listen
	} else if s.Transport == "quic" && !r.isOwn("udp.listen") {
		moved = "udp" // the preferred transport keeps the port of the seeds
	}
	at := r.places["additional_transports"].Problem
	next := netip.AddrPortFrom(address.Addr(), cmp.Or(address.Port()+1, DefaultPort))
	r.report(at, "udp and quic would both listen on "+address.String()+", but each needs its own UDP port: add "+
		r.spell(at, moved+".listen="+strings.TrimPrefix(next.String(), "[::]")))
}

// isSameSocket reports whether two addresses cannot both be bound. [::] stands for both families, and 0.0.0.0 for IPv4.
func isSameSocket(a, b netip.AddrPort) bool {
	covers := func(wide, ip netip.Addr) bool {
		if wide.IsUnspecified() {
			return wide.Is6() || ip.Is4()
		}
		return wide == ip
	}
	if a.Port() == 0 || a.Port() != b.Port() {
		return false
	}
	return covers(a.Addr(), b.Addr()) || covers(b.Addr(), a.Addr())
}
