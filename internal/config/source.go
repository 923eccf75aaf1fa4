package config

import (
	"errors"
	"io"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

// reader reads the values of several sources into one Settings and collects the
// problems.
type reader struct {
	settings *Settings
	table    []Setting
	byKey    map[string]Setting
	problems []Problem
	// places contains the settings that a source has set. Each has the last source.
	places map[string]place
	// hasListenFlag is true if ListenFlag has set udp.listen.
	hasListenFlag bool
	// hasExplainedCertificates is true once a problem says how to create them. That serves both QUIC and TCP.
	hasExplainedCertificates bool
}

// place is the place at which a setting was set.
type place struct {
	Problem
	// isReported is true if a problem of the setting was reported.
	isReported bool
	// values are the texts that the source has given.
	values []string
	// entries are those of a list, from all sources that count.
	entries []entry
	// isOnlyAdded is true for a list that sources have added to, and none has set.
	isOnlyAdded bool
	// overridden are the places at which earlier files have another value.
	overridden []string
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
func (r *reader) apply(s Setting, values []string, at origin) {
	values = s.cleaned(values)
	var isValid bool
	if s.isList {
		isValid = r.applyEntries(s, textNodes(values), at)
	} else {
		isValid = r.applyValue(s, values, at)
	}
	if !isValid {
		return
	}
	for _, value := range values[:min(len(values), maxSuggestions)] {
		r.warnAboutText(s, value, at.Problem)
	}
}

func textNodes(values []string) (nodes []*yaml.Node) {
	for _, value := range values {
		nodes = append(nodes, textNode(value, 0))
	}
	return nodes
}

// addition is a variable or a flag that adds to a list.
type addition struct {
	list  Setting
	at    Problem
	value string
}

// add applies the additions of a source. They follow its other settings, so that their position does not matter.
// A list that no source has set keeps its default.
func (r *reader) add(additions []addition) {
	for _, a := range additions {
		if s := a.list; !r.isSet(s.key) && s.defaultValue != "" && !s.isDefaultComputed {
			r.applyText(s, origin{Problem{Source: sourceDefault, Field: s.key}, replacing, s.defaultValue})
		}
		r.applyText(a.list, origin{a.at, adding, a.value})
	}
}

// applyText sets one setting to the value of a variable or a flag.
func (r *reader) applyText(s Setting, at origin) {
	if at.mode == replacing && (at.typed == "[]" || at.typed == "{}") {
		at.mode = clearing
	}
	if s.fields != nil {
		r.applyRecordsIn(s, at)
		return
	}
	values, problem := s.split(at.typed)
	if problem != "" {
		r.reportSetting(s.key, at.Problem, problem)
		return
	}
	r.warnAboutSeeds(s, at.typed, at.Problem)
	r.apply(s, values, at)
}

// applyRecordsIn is applyText for a list of records.
func (r *reader) applyRecordsIn(s Setting, at origin) {
	node, err := recordsIn(at.typed)
	if err != nil {
		r.reportSetting(s.key, at.Problem, err.Error())
		return
	}
	r.applyRecords(s, node, at)
}

// reportSetting reports a problem of a setting. Later checks then skip the
// setting.
func (r *reader) reportSetting(key string, at Problem, message string) {
	r.places[key] = place{Problem: at, isReported: true}
	r.report(at, message)
}

// readFlags reads "key=value" and "key+=value" pairs.
func (r *reader) readFlags(pairs []string) {
	var additions []addition
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		key, isAdding := strings.CutSuffix(key, "+")
		if key == ListenFlag && r.settings.isForAgent() {
			key, r.hasListenFlag = "udp.listen", true
		}
		at := Problem{Source: sourceFlag, Field: key}
		s, known := r.find(key)
		switch {
		case strings.HasPrefix(key, "-"):
			r.report(at, "is a flag among the settings: put all flags before the arguments of the form SETTING=VALUE")
		case !ok:
			r.report(at, "has no value: write it like cluster=demo")
		case !r.settings.isForAgent() && strings.HasPrefix(folded(key), agentSection+"."):
			r.report(at, agentOnly)
		case removedSettings[key] != "":
			r.report(at, removedSettings[key])
		case !known && r.entryForm(key, value) != "":
			r.report(at, "is not a setting: write "+r.entryForm(key, value)+", and further entries after commas")
		case !known:
			r.report(at, "is not a setting"+suggest(key, keysOf(r.table)))
		case isAdding && !s.isList:
			r.report(at, "has one value, so nothing can be added: write "+r.flag(s.key+"="+value))
		case isAdding:
			additions = append(additions, addition{s, at, value})
		default:
			r.applyText(s, origin{at, replacing, value})
		}
	}
	r.add(additions)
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
func (s Setting) split(value string) (values []string, problem string) {
	switch {
	case !s.isList:
		return []string{value}, ""
	case !s.isText:
		return notation.Words(value), ""
	case isFlow(value):
		node, ok := flowNode(value)
		if !ok {
			return nil, "begins with a bracket, but is not YAML or JSON: check the quotes, or write a list like a,b or a=1,b=2"
		}
		return scalars(s, node)
	}
	values = []string{}
	for part := range strings.SplitSeq(value, ",") {
		part = strings.TrimSpace(part)
		if part != "" {
			values = append(values, part)
		}
	}
	return values, ""
}

// isFlow reports whether a text begins like a list or a mapping of YAML and JSON.
func isFlow(text string) bool {
	text = strings.TrimSpace(text)
	return strings.HasPrefix(text, "[") || strings.HasPrefix(text, "{")
}

// flowNode parses a text that is one list in brackets, or one mapping in braces.
func flowNode(text string) (node *yaml.Node, ok bool) {
	if unwritable.MatchString(text) {
		return nil, false
	}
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
