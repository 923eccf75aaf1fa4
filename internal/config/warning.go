package config

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v4"

	"github.com/hearsay-gossip/hearsay/discovery"
	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

// warn adds a warning about a setting that a source has set.
func (r *reader) warn(at Problem, format string, args ...any) {
	at.Message = fmt.Sprintf(format, args...)
	r.settings.Warnings = append(r.settings.Warnings, at)
}

func (s *Settings) logWarnings() {
	log := cmp.Or(s.Node.Logger, slog.Default())
	for _, warning := range s.Warnings {
		log.Warn(warning.Error())
	}
}

// warnAboutRepetition warns if a file sets a setting for the second time.
func (r *reader) warnAboutRepetition(s Setting, at Problem) {
	last := r.places[s.key]
	if last.Source != at.Source {
		return
	}
	r.warn(at, "replaces the value on line %d: keep one", last.Line)
}

// warnAboutOutside warns about settings beside own, the section hearsay of a file. They count as an application's.
func (r *reader) warnAboutOutside(name string, file, own *yaml.Node) {
	if own == file || isNull(own) {
		return
	}
	for i := 0; i+1 < len(file.Content); i += 2 {
		key := file.Content[i]
		isSameKey := func(other *yaml.Node) bool { return folded(other.Value) == folded(key.Value) }
		switch at := (Problem{Source: name, Line: key.Line, Field: key.Value}); {
		case file.Content[i+1] == own:
		case folded(key.Value) == "hearsay":
			r.warn(at, "has no effect, because the file has this section twice: join the two")
		case IsCommon(folded(key.Value)): // many applications have their own listen and tls
		case r.settings.isForAgent() && r.isTopLevel(key.Value) && !slices.ContainsFunc(resolveAlias(own).Content, isSameKey):
			r.warn(at, "has no effect outside the section hearsay: move it there, or if it is another program's, set it there too")
		}
	}
}

// warnAboutSections warns about each section of a transport that the node does not use. If TCP inherits from the
// section, it warns about the other settings there.
func (r *reader) warnAboutSections() {
	known, origins := r.settings.transports(), slices.Collect(maps.Values(r.settings.inherited))
	for _, s := range r.table {
		switch at, isSet := r.places[s.key]; {
		case !isSet || !s.isOfTransport() || slices.Contains(known, s.section()) || slices.Contains(origins, s.key):
		case !r.isOwn(s.key): // ListenFlag has replaced it
		case r.settings.hasTLS() && slices.Contains(udpKeySettings, s.key): // the file serves every transport
		case r.settings.uses("tcp") && slices.ContainsFunc(origins, func(key string) bool { return strings.HasPrefix(key, s.section()+".") }):
			r.warn(at.Problem, "has no effect, because the node does not run over %s, and tcp does not inherit it: remove it", s.section())
		default:
			known = append(known, s.section())
			r.warn(at.Problem, "the settings of %s have no effect, because the node runs over %s: to use them, write transport: %[1]s", s.section(), r.settings.Transport)
		}
	}
}

// placeholder is what a shell, Kubernetes or a template should have replaced.
var placeholder = regexp.MustCompile(`\$[{(]?[A-Z]|\{\{|^~/`)

var (
	// unsplit is the start of a list that was not recognised as one.
	unsplit = regexp.MustCompile(`^["']|=\S* \w+=`)
	// comment is the start of a comment that has become a part of a value. YAML removes those that begin with #
	// after a space, so in a file they were put in quotes on purpose.
	comment       = regexp.MustCompile(`(^|[\s\pZ])(#|;|//[\s\pZ])|[\s\pZ]//|#[\s\pZ]`)
	commentInFile = regexp.MustCompile(`[\s\pZ](;|//)|[^\s\pZ]#[\s\pZ]`)
	// strayMark is a quote without its partner, or what separates values in other formats.
	strayMark = regexp.MustCompile("^[\"'`“”„‘’«»=]|[,;\\\\]$|^[^\"'`“”„‘’«»]*[\"'`“”‘’«»]$")
	// fullWidth is a letter or digit as keyboards for East Asian scripts can type it.
	fullWidth = regexp.MustCompile(`[０-９Ａ-Ｚａ-ｚ]`)
	// portInAddress is an IPv6 address whose last group is near the default port.
	portInAddress = regexp.MustCompile(`^([[:xdigit:]:]*::[[:xdigit:]:]*):(79\d\d)$`)
)

// warnAboutText warns about a value that is valid, and probably not what was meant.
func (r *reader) warnAboutText(s Setting, value string, at Problem) {
	host, _, _ := net.SplitHostPort(discovery.WithPort(value, DefaultPort))
	entry := value
	name := ""
	if s.hasNames {
		name, value, _ = strings.Cut(value, "=")
	}
	commentAt := comment.FindStringIndex(entry)
	if at.Line > 0 {
		commentAt = commentInFile.FindStringIndex(entry)
	}
	switch {
	case placeholder.MatchString(value):
		r.warn(at, "%q is used literally, because placeholders are not expanded: write the value, or set %s", notation.Abridge(value), s.variable())
	case commentAt != nil:
		r.warn(at, "%q is used with what looks like a comment, %q: put comments on lines of their own", notation.Abridge(entry), notation.Abridge(strings.TrimSpace(entry[commentAt[0]:])))
	case unwrapped(value) != value:
		r.warn(at, "%q is used with its quotes or spaces: without them, write %s", notation.Abridge(value), unwrapped(value))
	case s.isText && s.isList && unsplit.MatchString(entry):
		r.warn(at, "%q is one entry, with all its characters: write a list like a,b or a=1,b=2", notation.Abridge(entry))
	case unwrapped(name) != name:
		r.warn(at, "the name %q is used with its quotes or spaces: without them, write %s", notation.Abridge(name), unwrapped(name))
	case strayMark.MatchString(value), s.key == "cluster" && strings.HasSuffix(value, "."):
		r.warn(at, "%q is used with the quote or mark at its start or end: remove it, unless it is a part of the value", notation.Abridge(value))
	case strings.ContainsFunc(entry, isInvisible):
		r.warn(at, "%q is used with an invisible character or a special space: type the value again", notation.Abridge(entry))
	case fullWidth.MatchString(entry):
		r.warn(at, "%q is used with its full-width letters or digits, which differ from those of ASCII: type the value again", notation.Abridge(entry))
	case strings.Contains(s.typeName, ":port") && portInAddress.MatchString(value):
		r.warn(at, "%q is an IPv6 address without a port: with one, write %q", value, portInAddress.ReplaceAllString(value, "[$1]:$2"))
	case s.key == "seeds" && !notation.IsHost(host):
		r.warn(at, "%q is neither a host name nor an IP address: write it like seed-1.example.com or 10.0.0.7:7946", notation.Abridge(host))
	}
}

// warnAboutFields is warnAboutText for the fields of a record.
func (r *reader) warnAboutFields(list Setting, entry *yaml.Node, at Problem) {
	for _, f := range list.givenFields(entry) {
		if at.Line > 0 {
			at.Line = f.line
		}
		switch {
		case f.isSecret && slices.ContainsFunc(f.values, placeholder.MatchString):
			r.warn(at, "a value of %s is used literally, because placeholders are not expanded: write the value", f.key)
		case !f.isSecret && !f.isProgram:
			f.key = list.key // a field has no variable
			for _, value := range f.values[:min(len(f.values), maxSuggestions)] {
				r.warnAboutText(f.Setting, value, at)
			}
		}
	}
}

// wordsAfterSemicolon is a comment of an INI file, or the last seeds of a list with semicolons.
var wordsAfterSemicolon = regexp.MustCompile(`\s;[\pL\s]*\pL\s*$`)

// warnAboutSeeds warns about a comment in seeds that are not split yet. Each of its words would be a valid host name.
func (r *reader) warnAboutSeeds(s Setting, text string, at Problem) {
	if words := wordsAfterSemicolon.FindString(text); words != "" && s.key == "seeds" {
		r.warn(at, "%q looks like a comment, but its words are used as seeds: remove it, or separate seeds by commas", notation.Abridge(strings.TrimSpace(words)))
	}
}

// inQuotes matches a text in the quotes of a shell or of a word processor.
var inQuotes = regexp.MustCompile(`^["'“„‘«]([^"'“”‘’]*)["'”“’»]$`)

// unwrapped returns what a text was probably meant to be. It serves only messages.
func unwrapped(text string) string {
	return strings.TrimFunc(inQuotes.ReplaceAllString(strings.TrimFunc(text, isBlank), "$1"), isBlank)
}

// isBlank reports whether a character is a space, or has no width.
func isBlank(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }

// isInvisible reports whether people cannot see a character, or take it for a space. Some scripts need the joiners.
func isInvisible(r rune) bool { return !unicode.IsPrint(r) && !unicode.Is(unicode.Join_Control, r) }
