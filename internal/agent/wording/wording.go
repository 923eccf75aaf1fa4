package wording

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/config"
	"github.com/hearsay-gossip/hearsay/transport/quic"
)

// libraryPrefixes only say which layer an error passed through.
var libraryPrefixes = []string{
	"hearsay", "admin", "clusterstate", "discovery", "membership", "placement", "quic", "quorum", "tcp", "udp",
	"Transport", "AdditionalTransports", "Services", "join", "quarantine",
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

// inheritedKey matches the source of a setting that one transport inherits from another.
var inheritedKey = regexp.MustCompile(`^(udp|quic)\.\w+$`)

// Reword makes an error name settings as the user typed them.
func (n Names) Reword(err error) error {
	if err == nil || n.Values == nil {
		return err
	}
	return rewordedError{err, WithoutPrefixes(n.reword(err.Error(), err, ""))}
}

// reword replaces those parts of a text that come from the errors of settings in err. network names the transport that err is from.
func (n Names) reword(text string, err error, network string) string {
	rename := func(name string) string { return n.rename(name, network) }
	switch e := err.(type) {
	case *setting.TransportError:
		network = e.Network
	case *setting.Error:
		text = strings.Replace(text, e.Error(), e.Text(rename), 1)
	case *quic.CertificateError:
		renamed := *e
		renamed.Field = rename(e.Field)
		text = strings.Replace(text, e.Error(), renamed.Error(), 1)
	}
	for _, cause := range setting.Causes(err) {
		text = n.reword(text, cause, network)
	}
	return text
}

// rename returns the user's name for a key, a flag, or a Go field of the node or of a transport.
func (n Names) rename(name, network string) string {
	for _, v := range n.Values {
		section, _, hasSection := strings.Cut(v.Key, ".")
		isOfNode := !hasSection && !config.IsCommon(v.Key) // a transport's section may override listen
		isField := name == notation.GoField(v.Key) && (isOfNode || section == network)
		if isField || name == v.Key || name == n.shorthands[v.Key] {
			return n.typed(v)
		}
	}
	return name
}
