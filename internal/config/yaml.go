package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

// maxFileBytes is the largest size of a configuration file, about a hundred
// times the size of a file with all settings.
const maxFileBytes = 1 << 20

// readFile reads a YAML file: a mapping whose sections are mappings. It reports
// whether the file has this form.
func (r *reader) readFile(name string, source []byte) bool {
	if len(source) > maxFileBytes {
		r.report(Problem{Source: name}, fmt.Sprintf("has %d bytes, more than %d: this is not a configuration file", len(source), maxFileBytes))
		return false
	}
	text, problem := textOf(name, source)
	if problem != nil {
		r.problems = append(r.problems, *problem)
		return false
	}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	var document yaml.Node
	if err := decodeContent(decoder, &document); errors.Is(err, io.EOF) {
		if source != nil && len(bytes.TrimSpace(text)) == 0 { // as a failed template leaves it
			r.warn(Problem{Source: name}, "is empty, and sets nothing: if that is intended, add a comment to it")
			r.settings.emptyFiles = append(r.settings.emptyFiles, name)
		}
		return true
	} else if err != nil {
		r.problems = append(r.problems, syntaxProblem(name, text, err))
		return false
	}
	var more yaml.Node
	if err := decodeContent(decoder, &more); err == nil {
		r.report(Problem{Source: name, Line: more.Line}, "a second YAML document begins: keep one")
	} else if !errors.Is(err, io.EOF) {
		r.problems = append(r.problems, syntaxProblem(name, text, err))
		return false
	}
	own := ownSection(document.Content[0])
	if isNull(own) && len(document.Content[0].Content) > 2 {
		r.warn(Problem{Source: name, Line: own.Line, Field: "hearsay"}, "is empty, so no line of the file has an effect: indent the settings below it")
	}
	r.warnAboutOutside(name, document.Content[0], own)
	return r.readMapping(name, "", own)
}

// decodeContent decodes the next document that is not empty. Templates leave such documents.
func decodeContent(decoder *yaml.Decoder, document *yaml.Node) error {
	for {
		if err := decoder.Decode(document); err != nil || !isNull(document.Content[0]) {
			return err
		}
	}
}

// ownSection returns the value of the top-level key hearsay, or the whole file
// if it has no such key. With this key, all other top-level keys belong to the
// application.
func ownSection(file *yaml.Node) *yaml.Node {
	if file.Kind != yaml.MappingNode {
		return file
	}
	own := file
	for i := 0; i+1 < len(file.Content); i += 2 {
		switch key := file.Content[i].Value; {
		case key == "hearsay":
			return file.Content[i+1]
		case folded(key) == "hearsay":
			own = file.Content[i+1]
		}
	}
	return own
}

// unrendered is the problem of a file that Helm, Ansible or a similar program should have filled in.
const unrendered = "the line has a placeholder of a template: render the template first, or write the value itself"

// readMapping reads a section, or the whole file if section is empty. It
// reports whether the node is a mapping.
func (r *reader) readMapping(name, section string, node *yaml.Node) bool {
	node = resolveAlias(node)
	if isNull(node) {
		return true // all lines of the section are commented out
	}
	if node.Kind != yaml.MappingNode {
		message := "is " + describe(node) + ": write settings as `name: value`, one per line"
		r.report(Problem{Source: name, Line: node.Line, Field: section}, message)
		return false
	}
	lines := make(map[string]int)
	for i := 0; i+1 < len(node.Content); i += 2 {
		key, value := node.Content[i], node.Content[i+1]
		field := key.Value
		if section != "" {
			field = section + "." + key.Value
		}
		at := Problem{Source: name, Line: key.Line, Field: field}
		if key.Kind != yaml.ScalarNode {
			r.report(Problem{Source: name, Line: key.Line, Field: section}, "a key is "+describe(key)+": write a name")
			continue
		}
		if first, isRepeated := lines[folded(key.Value)]; isRepeated {
			r.report(at, fmt.Sprintf("is set twice, first on line %d: keep one", first))
			continue
		}
		lines[folded(key.Value)] = key.Line
		if first, _, _ := strings.Cut(folded(field), "."); first == agentSection && !r.settings.isForAgent() {
			r.report(at, agentOnly)
			continue
		}
		if section == "" && slices.Contains(r.sections(), folded(field)) || folded(field) == quorumSection {
			r.readMapping(name, folded(field), value)
			continue
		}
		r.readValue(at, section, value)
	}
	return true
}

func (r *reader) sections() []string {
	if r.settings.isForAgent() {
		return append(slices.Clone(transportNames), tlsSection, agentSection)
	}
	return append(slices.Clone(transportNames), tlsSection)
}

// isTopLevel reports whether a file can begin with a key.
func (r *reader) isTopLevel(key string) bool {
	_, isSetting := r.find(key)
	return isSetting || folded(key) == "hearsay" || slices.Contains(r.sections(), folded(key))
}

// readValue reads the value of one setting.
func (r *reader) readValue(at Problem, section string, node *yaml.Node) {
	s, known := r.find(at.Field)
	if !known {
		message := cmp.Or(removedSettings[at.Field], "is not a setting"+r.suggestion(section, at.Field))
		if strings.HasSuffix(at.Field, "<<") {
			message = "merges sections, which YAML 1.2 does not do: write the settings here"
		}
		if list, entry, ok := r.entryOf(at.Field); ok {
			message = fmt.Sprintf("is not a setting: write %s: {%s: VALUE}", list.key, entry)
		}
		r.report(at, message)
		return
	}
	r.warnAboutRepetition(s, at)
	if s.fields != nil {
		r.applyRecords(s, resolveAlias(node), r.inFile(s, at))
		return
	}
	values, message := scalars(s, resolveAlias(node))
	if message != "" {
		r.reportSetting(s.key, at, message)
		return
	}
	for _, text := range append([]*yaml.Node{node}, node.Content[:min(len(node.Content), maxSuggestions)]...) {
		r.warnAboutSeeds(s, text.Value, at)
	}
	r.apply(s, values, r.inFile(s, at))
}

// scalars returns the values of a setting as texts, or the problem of its type.
func scalars(s Setting, node *yaml.Node) ([]string, string) {
	if isNull(node) {
		return nil, "has no value: give one, or remove the line"
	}
	if isPlaceholder(node) {
		return nil, unrendered
	}
	if !s.isList {
		if message := typeProblem(s, node); message != "" {
			return nil, message
		}
		return []string{node.Value}, ""
	}
	if s.hasNames && node.Kind == yaml.MappingNode {
		return namedValues(s, node)
	}
	if node.Kind == yaml.ScalarNode && strings.TrimSpace(node.Value) == "" { // as a template leaves it
		return nil, "is empty: give its entries, or write [] for none"
	}
	// In YAML, entries without their dashes or colons become one text with spaces.
	isJoined := func(value string) bool { return strings.ContainsAny(value, " \n") || strings.HasPrefix(value, "-") }
	if typeProblem(s, node) == "" {
		values, problem := s.split(node.Value)
		if problem != "" || len(values) > 0 && !slices.ContainsFunc(values, isJoined) {
			return values, problem
		}
	}
	if s.hasNames && node.Kind != yaml.SequenceNode {
		return nil, "is " + describe(node) + ": write a line `name: value` for each, below it"
	}
	if node.Kind != yaml.SequenceNode {
		return nil, "is " + describe(node) + ": write a list, [a, b] or one line `- a` for each"
	}
	values := make([]string, 0, len(node.Content))
	for _, item := range node.Content {
		item = resolveAlias(item)
		switch {
		case isPlaceholder(item):
			return nil, unrendered
		case isBareIPv6(item):
			return nil, fmt.Sprintf("entry %d %s", len(values)+1, typeProblem(s, item))
		case item.Kind == yaml.MappingNode && s.hasNames:
			return nil, fmt.Sprintf("entry %d is a section: write a line `name: value` for each, without a dash", len(values)+1)
		case item.Kind == yaml.MappingNode && strings.Contains(s.typeName, ":port"):
			return nil, fmt.Sprintf("entry %d is a section: write host and port without a space, like `- 192.0.2.1:7946`", len(values)+1)
		}
		if message := typeProblem(s, item); message != "" {
			return nil, fmt.Sprintf("entry %d %s", len(values)+1, message)
		}
		values = append(values, item.Value)
	}
	return values, ""
}

// namedValues returns the entries of a mapping as "name=value" texts, or the
// problem of their type.
func namedValues(s Setting, node *yaml.Node) ([]string, string) {
	values := make([]string, 0, len(node.Content)/2)
	for i := 0; i+1 < len(node.Content); i += 2 {
		name, value := resolveAlias(node.Content[i]), resolveAlias(node.Content[i+1])
		if name.Kind != yaml.ScalarNode || strings.Contains(name.Value, "=") {
			return nil, fmt.Sprintf("entry %d: write a name without =, a colon and a value", i/2+1)
		}
		if message := typeProblem(s, value); message != "" {
			return nil, fmt.Sprintf("entry %q %s", notation.Abridge(name.Value), message)
		}
		values = append(values, name.Value+"="+value.Value)
	}
	return values, ""
}

// typeProblem returns the problem of the type of a single value, or "". The value is read as it is written:
// 1.10 stays 1.10 in a text, and "5" is a number.
func typeProblem(s Setting, node *yaml.Node) string {
	switch {
	case isBareIPv6(node):
		return "is " + describe(node) + " in YAML: " + quoteIPv6
	case node.Kind != yaml.ScalarNode:
		return "is " + describe(node) + ": give one value (" + s.typeName + ")"
	case isNull(node):
		return fmt.Sprintf("is empty: give a value, or put it in quotes, %q", node.Value)
	case !slices.Contains([]string{"!!str", "!!int", "!!float", "!!bool", "!!timestamp"}, node.ShortTag()):
		return "is " + describe(node) + ", which another program must replace: write the value itself"
	}
	return ""
}

func resolveAlias(node *yaml.Node) *yaml.Node {
	if node.Kind == yaml.AliasNode {
		return node.Alias
	}
	return node
}

// isPlaceholder reports whether a value is {{ name }}, which YAML reads as a section whose key is a section.
func isPlaceholder(node *yaml.Node) bool {
	return node.Kind == yaml.MappingNode && node.Style == yaml.FlowStyle && len(node.Content) == 2 &&
		node.Content[0].Kind == yaml.MappingNode && isNull(node.Content[1])
}

func isNull(node *yaml.Node) bool {
	return node.Kind == yaml.ScalarNode && node.ShortTag() == "!!null"
}

// describe returns the type of a value for a message.
func describe(node *yaml.Node) string {
	switch node.Kind {
	case yaml.MappingNode:
		return "a section"
	case yaml.SequenceNode:
		return "a list"
	case yaml.AliasNode:
		return "an alias"
	}
	switch node.ShortTag() {
	case "!!str":
		return "text"
	case "!!int", "!!float":
		return "a number"
	case "!!bool":
		return "true or false"
	case "!!null":
		return "empty"
	case "!!timestamp":
		return "a date"
	}
	return "of type " + node.ShortTag()
}
