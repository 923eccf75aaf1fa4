package config

import (
	"errors"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/hearsay-gossip/hearsay/internal/notation"
)

// reader reads the values of several sources into one Settings and collects the
// problems.
type reader struct {
	settings *Settings
	table    []Setting
	byKey    map[string]Setting
	problems []Problem
	// places contains the settings that a source has set. The last source counts.
	places map[string]place
}

// place is the place at which a setting was set.
type place struct {
	Problem
	// isReported is true if a problem of the setting was reported.
	isReported bool
	// values are the texts that the source has given.
	values []string
}

// isSet reports whether a setting has a value from a source, valid or not.
func (r *reader) isSet(key string) bool {
	_, isSet := r.places[key]
	return isSet
}

// keyMarks are the characters between the words of a key.
var keyMarks = strings.NewReplacer("_", "", "-", "", " ", "")

// folded returns what node_id, node-id, nodeId and NODE_ID have in common.
func folded(key string) string { return strings.ToLower(keyMarks.Replace(key)) }

// find returns the setting with a key, in any spelling.
func (r *reader) find(key string) (Setting, bool) {
	if r.byKey == nil {
		r.byKey = make(map[string]Setting)
		for _, s := range r.table {
			r.byKey[folded(s.key)] = s
		}
	}
	s, ok := r.byKey[folded(key)]
	return s, ok
}

// apply sets one setting, or reports the problem of its values.
func (r *reader) apply(s Setting, values []string, at Problem) {
	values = s.cleaned(values)
	r.warnAboutRepetition(s, at)
	if err := s.set(r.settings, values); err != nil {
		r.reportSetting(s.key, at, err.Error())
		return
	}
	for _, value := range values[:min(len(values), maxSuggestions)] {
		r.warnAboutText(s, value, at)
	}
	r.places[s.key] = place{Problem: at, isReported: r.places[s.key].isReported, values: values}
}

// applyText sets one setting to the value of a variable or a flag.
func (r *reader) applyText(s Setting, value string, at Problem) {
	if s.fields == nil {
		r.warnAboutSeeds(s, value, at)
		r.apply(s, s.split(value), at)
	} else if node, err := recordsIn(value); err != nil {
		r.reportSetting(s.key, at, err.Error())
	} else {
		r.applyRecords(s, node, at)
	}
}

// reportSetting reports a problem of a setting. Later checks then skip the
// setting.
func (r *reader) reportSetting(key string, at Problem, message string) {
	r.places[key] = place{Problem: at, isReported: true}
	r.report(at, message)
}

// variablePrefix is the prefix of all environment variables of hearsay.
const variablePrefix = "HEARSAY_"

// readEnvironment reads variables in the form of os.Environ. An empty variable
// counts as not set. An unknown variable is a problem only if its name
// resembles the name of a setting. Schedulers also set variables such as
// HEARSAY_PORT, for a service with the name hearsay.
func (r *reader) readEnvironment(environ []string) {
	variables := make([]string, len(r.table))
	for i, s := range r.table {
		variables[i] = s.variable()
	}

	for _, entry := range environ {
		name, value, ok := strings.Cut(entry, "=")
		if !ok || value == "" {
			continue
		}
		at := Problem{Source: sourceEnvironment, Field: name}
		if !strings.HasPrefix(name, variablePrefix) {
			r.warnAboutVariable(at, value)
			continue
		}
		isSimilar := func(variable string) bool { return editDistance(strings.ToLower(name), strings.ToLower(variable)) <= 2 }
		if i := slices.Index(variables, name); i >= 0 {
			r.applyText(r.table[i], value, at)
		} else if i := slices.IndexFunc(variables, isSimilar); i >= 0 && r.table[i].section() == agentSection {
			// It may be a variable of a deployment that is older than the section, such as HEARSAY_AGENT_HOST.
			r.warn(at, "is not a setting, and has no effect: did you mean %s?", variables[i])
		} else if i >= 0 {
			r.report(at, "is not a setting, did you mean "+variables[i]+"?")
		} else {
			r.warnAboutVariable(at, value)
		}
	}
}

// readFlags reads "key=value" pairs.
func (r *reader) readFlags(pairs []string) {
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		at := Problem{Source: sourceFlag, Field: key}
		s, known := r.find(key)
		switch {
		case !ok:
			r.report(at, "has no value: write it like cluster=demo")
		case !r.settings.isForAgent() && strings.HasPrefix(folded(key), agentSection+"."):
			r.report(at, agentOnly)
		case !known && r.entryForm(key, value) != "":
			r.report(at, "is not a setting: write "+r.entryForm(key, value)+", and further entries after commas")
		case !known:
			r.report(at, "is not a setting"+suggest(key, keysOf(r.table)))
		default:
			r.applyText(s, value, at)
		}
	}
}

// cleaned returns values without spaces and quotes around them, and the entries of a list one by one. Texts stay
// as they are.
func (s Setting) cleaned(values []string) []string {
	if s.isText {
		return values
	}
	if !s.isList {
		return []string{notation.Trim(values[0])}
	}
	words := []string{}
	for _, value := range values {
		found := notation.Words(value)
		if len(found) == 0 {
			found = []string{value} // an empty entry is a problem
		}
		words = append(words, found...)
	}
	return words
}

// split splits a list that is given as one text. Texts are separated by commas, or in the form of YAML and JSON.
func (s Setting) split(value string) []string {
	if !s.isList {
		return []string{value}
	}
	if !s.isText {
		return notation.Words(value)
	}
	if node, ok := flowNode(value); ok {
		if values, problem := scalars(s, node); problem == "" {
			return values
		}
	}
	values := []string{}
	for part := range strings.SplitSeq(value, ",") {
		if part = strings.TrimSpace(part); part != "" {
			values = append(values, part)
		}
	}
	return values
}

// flowNode parses a text that is one list in brackets, or one mapping in braces.
func flowNode(text string) (node *yaml.Node, ok bool) {
	var document yaml.Node
	decoder := yaml.NewDecoder(strings.NewReader(text))
	if decoder.Decode(&document) != nil || !errors.Is(decoder.Decode(new(yaml.Node)), io.EOF) {
		return nil, false
	}
	return document.Content[0], document.Content[0].Style == yaml.FlowStyle
}

func keysOf(rows []Setting) []string {
	keys := make([]string, len(rows))
	for i, s := range rows {
		keys[i] = s.key
	}
	return keys
}
