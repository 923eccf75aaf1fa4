package wording

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/config"
)

// libraryPrefixes only say which layer an error passed through.
var libraryPrefixes = []string{
	"hearsay", "admin", "clusterstate", "discovery", "membership", "placement", "quic", "quorum", "tcp", "udp",
	"Transport", "AdditionalTransports", "AdditionalTransports[0]", "AdditionalTransports[1]", "Config.Services", "Services", "join", "quarantine",
}

// userText matches a quote or a position in a file. What follows it may be the user's own text, such as a YAML key.
var userText = regexp.MustCompile(`"|:\d+$`)

// WithoutPrefixes removes the libraries' prefixes from each line of an error.
func WithoutPrefixes(text string) string {
	var result strings.Builder
	for line := range strings.Lines(text) {
		for {
			part, rest, found := strings.Cut(line, ": ")
			if !found || userText.MatchString(part) {
				break
			}
			line = rest
			if !slices.Contains(libraryPrefixes, part) {
				result.WriteString(part + ": ")
			}
		}
		result.WriteString(line)
	}
	return result.String()
}

// rewordedError replaces the text of an error, and keeps its identity and exit code.
type rewordedError struct {
	error
	text string
}

func (e rewordedError) Error() string { return e.text }
func (e rewordedError) Unwrap() error { return e.error }

// Names knows how the user spelled each setting: as a YAML key, an environment variable or a flag.
type Names struct {
	// Values is empty until the configuration has been loaded.
	Values []config.Value
	// used has the flags that set each key, in order, such as "-listen" or "-set udp.listen".
	used map[string][]string
	// shorthands has the flag that stands for a key, whether or not it was used.
	shorthands map[string]string
}

// Record notes that a flag has set a key.
func (n *Names) Record(key, flag string) {
	if n.used == nil {
		n.used = make(map[string][]string)
	}
	n.used[key] = append(slices.DeleteFunc(n.used[key], func(f string) bool { return f == flag }), flag)
}

// Define notes that a flag stands for a key.
func (n *Names) Define(key, flag string) {
	if n.shorthands == nil {
		n.shorthands = make(map[string]string)
	}
	n.shorthands[key] = flag
}

// Shorthand returns the flag that stands for a key, and whether the command line has it.
func (n Names) Shorthand(key string) (flag string, isUsed bool) {
	flag = n.shorthands[key]
	return flag, slices.Contains(n.used[key], flag)
}

// Of returns the name under which a setting got its value.
func (n Names) Of(key string) string {
	if i := slices.IndexFunc(n.Values, func(v config.Value) bool { return v.Key == key }); i >= 0 {
		return n.typed(n.Values[i])
	}
	return key
}

// NameFlags makes the problems of flags name those flags instead of their keys.
func (n Names) NameFlags(problems []config.Problem) {
	for i, p := range problems {
		if flags := n.used[p.Field]; p.Source == "flag" && p.Line == 0 && flags != nil {
			problems[i].Source, problems[i].Field = strings.Join(flags, " or "), ""
		}
	}
}

// typed returns the name under which a setting got its value.
func (n Names) typed(v config.Value) string {
	switch flags := n.used[v.Key]; {
	case flags != nil:
		return flags[len(flags)-1]
	case strings.HasPrefix(v.Source, "HEARSAY_"):
		return v.Source
	case config.IsCommon(v.Source):
		return n.Of(v.Source)
	case inheritedKey.MatchString(v.Source):
		return n.typed(config.Value{Key: v.Source})
	case v.Source == "default":
		return cmp.Or(n.shorthands[v.Key], v.Key)
	}
	return v.Key
}

var (
	// inheritedKey matches the source of a setting that one transport inherits from another.
	inheritedKey = regexp.MustCompile(`^(udp|quic)\.\w+$`)
	// transportPrefix matches the prefix of a transport's error.
	transportPrefix = regexp.MustCompile(`(?:^|: )(quic|tcp): `)
	// certificateFile matches a certificate error, from its field on.
	certificateFile = regexp.MustCompile(`\b((?:Cert|Key|CA|CRL)File) (.*)`)
	// subject matches the first word of a line, where the agent's own errors name their setting.
	subject = regexp.MustCompile(`^[^\s:,]*`)
)

// Reword makes an error name settings as the user typed them.
func (n Names) Reword(err error) error {
	if err == nil || n.Values == nil {
		return err
	}
	var text strings.Builder
	for line := range strings.Lines(err.Error()) {
		text.WriteString(n.rewordLine(line))
	}
	return rewordedError{err, text.String()}
}

// transportOf returns the transport that a line of an error is about. The fields of transports have the same names.
func (n Names) transportOf(line string) string {
	if prefix := transportPrefix.FindStringSubmatch(line); prefix != nil {
		return prefix[1]
	}
	file := certificateFile.FindStringSubmatch(line)
	if file == nil {
		return "udp"
	}
	for _, v := range n.Values {
		name, _ := strconv.Unquote(v.Text)
		if strings.HasPrefix(v.Key, "tcp.") && notation.GoField(v.Key) == file[1] && strings.HasPrefix(file[2], name+":") {
			return "tcp"
		}
	}
	return "quic"
}

func (n Names) rewordLine(line string) string {
	transport := n.transportOf(line)
	line = WithoutPrefixes(line)
	first := subject.FindString(line)
	fields := make(map[string]string)
	for _, v := range n.Values {
		section, _, hasSection := strings.Cut(v.Key, ".")
		isOfNode := !hasSection && !config.IsCommon(v.Key) // a transport's section may override listen
		if field := notation.GoField(v.Key); isOfNode || section == transport && fields[field] == "" {
			fields[field] = n.typed(v)
		}
		// A key such as "cluster" is also an ordinary word.
		isKey := first == v.Key && (strings.ContainsAny(first, "._") || strings.HasPrefix(line, first+":"))
		if isKey || first != "" && first == n.shorthands[v.Key] {
			line = n.typed(v) + line[len(first):]
		}
	}
	return notation.RenameFields(line, fields)
}
