package config

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/discovery"
	"github.com/hearsay-gossip/hearsay/internal/notation"
)

// warn adds a warning about a setting that a source has set.
func (r *reader) warn(at Problem, format string, args ...any) {
	at.Message = fmt.Sprintf(format, args...)
	r.settings.Warnings = append(r.settings.Warnings, at)
}

// warnAboutSections warns about each section of a transport that the node does not use.
func (r *reader) warnAboutSections() {
	known := r.settings.transports()
	for _, s := range r.table {
		if at, isSet := r.places[s.key]; isSet && s.section() != "" && !slices.Contains(known, s.section()) {
			known = append(known, s.section())
			r.warn(at.Problem, "the settings of %s have no effect, because the node runs over %s: to use them, write transport: %[1]s", s.section(), r.settings.Transport)
		}
	}
}

// placeholder is what a shell, Kubernetes or a template should have replaced.
var placeholder = regexp.MustCompile(`\$[{(]?[A-Z]|\{\{|^~/`)

var (
	// unsplit is the start of a list that was not recognised as one.
	unsplit = regexp.MustCompile(`^["'\[{]|=\S* \w+=`)
	// portInAddress is an IPv6 address whose last group is near the default port.
	portInAddress = regexp.MustCompile(`^([[:xdigit:]:]*::[[:xdigit:]:]*):(79\d\d)$`)
)

// warnAboutText warns about a value that is valid, and probably not what was meant.
func (r *reader) warnAboutText(s setting, value string, at Problem) {
	host, _, _ := net.SplitHostPort(discovery.WithPort(value, DefaultPort))
	entry := value
	if s.hasNames {
		_, value, _ = strings.Cut(value, "=")
	}
	switch {
	case placeholder.MatchString(value):
		r.warn(at, "%q is used as it stands, and nothing in it is replaced: write the value, or set %s", notation.Abridge(value), s.variable())
	case notation.Trim(value) != value:
		r.warn(at, "%q is used with its quotes or spaces: without them, write %s", notation.Abridge(value), notation.Trim(value))
	case s.isText && s.isList && unsplit.MatchString(entry):
		r.warn(at, "%q is one entry, with all its characters: write a list like a,b or a=1,b=2", notation.Abridge(entry))
	case strings.Contains(s.typeName, ":port") && portInAddress.MatchString(value):
		r.warn(at, "%q is an IPv6 address without a port: with one, write %q", value, portInAddress.ReplaceAllString(value, "[$1]:$2"))
	case s.key == "seeds" && !notation.IsHost(host):
		r.warn(at, "%q is no host name and no IP address: write it like seed-1.example.com or 10.0.0.7:7946", notation.Abridge(host))
	}
}
