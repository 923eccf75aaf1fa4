package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// maxRecords is the largest number of entries in a list of records.
const maxRecords = 256

// RecordForm describes the entries of a list of records.
type RecordForm[T any] struct {
	// Fields returns the settings of one entry. Their keys have no section, and they store their values in record.
	Fields func(record *T) []Setting
	// Short returns the values of fields for an entry that is one text. Without it, each entry is a mapping.
	Short func(text string) (map[string]string, error)
	// Check returns the problem of an entry whose fields are valid, and may complete it. It may be nil.
	Check func(record *T, earlier []T) error
}

// Records is a list whose entries have several fields. When lists merge, the field "name" identifies an entry.
func Records[T any](key string, field *[]T, form RecordForm[T], description string) Setting {
	return Setting{
		key: key, typeName: "list of entries", isList: true, description: description, fields: form.Fields(new(T)), pairs: form.pairs,
		get: func(s *Settings) string {
			var texts []string
			for _, record := range *field {
				texts = append(texts, formatRecord(s, form.Fields(&record)))
			}
			return "[" + strings.Join(texts, ", ") + "]"
		},
		identify: func(s *Settings, i int, _ string) (name, text string) {
			fields := form.Fields(&(*field)[i])
			if at := slices.Index(keysOf(fields), "name"); at >= 0 {
				name = fields[at].get(s)
			}
			return name, formatRecord(s, fields)
		},
		setRecords: func(s *Settings, entries []entry, report func(Problem, string)) {
			var all []T
			for i, entry := range entries {
				record, where, err := form.read(s, entry.node, all)
				if err != nil {
					if entry.at.Line > 0 {
						entry.at.Line = where.Line
					}
					report(entry.at, fmt.Sprintf("entry %d: %v", i+1, err))
					continue
				}
				all = append(all, record)
			}
			*field = all
		},
	}
}

// read returns one entry, or its first problem and the place of that.
func (form RecordForm[T]) read(s *Settings, entry *yaml.Node, earlier []T) (record T, where *yaml.Node, err error) {
	pairs, err := form.pairs(resolveAlias(entry))
	if err != nil {
		return record, entry, err
	}
	fields := form.Fields(&record)
	setDefaults(s, fields)
	isSet := make(map[string]bool)
	for i := 0; i+1 < len(pairs); i += 2 {
		if err := setField(s, fields, isSet, resolveAlias(pairs[i]).Value, resolveAlias(pairs[i+1])); err != nil {
			return record, pairs[i], err
		}
	}
	for _, f := range fields {
		if f.isRequired && !isSet[f.key] {
			return record, entry, fmt.Errorf("%s is missing: %s", f.key, lowerFirst(f.description))
		}
	}
	if form.Check != nil {
		err = form.Check(&record, earlier)
	}
	return record, entry, err
}

// pairs returns the names and values of an entry's fields, in turns.
func (form RecordForm[T]) pairs(entry *yaml.Node) (pairs []*yaml.Node, err error) {
	switch {
	case isPlaceholder(entry):
		return nil, errors.New(unrendered)
	case entry.Kind == yaml.MappingNode:
		return entry.Content, nil
	case form.Short == nil || typeProblem(Setting{}, entry) != "":
		return nil, fmt.Errorf("is %s: write its fields, like {%s: VALUE}", describe(entry), form.Fields(new(T))[0].key)
	}
	values, err := form.Short(entry.Value)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		pairs = append(pairs, textNode(name, entry.Line), textNode(values[name], entry.Line))
	}
	return pairs, err
}

// setField sets the field with a name, and adds it to isSet.
func setField(s *Settings, fields []Setting, isSet map[string]bool, name string, value *yaml.Node) error {
	i := indexOfField(fields, name)
	if i < 0 {
		return fmt.Errorf("%q is not one of the fields %s%s", firstWord(name), strings.Join(keysOf(fields), ", "), suggest(name, keysOf(fields)))
	}
	f := fields[i]
	if isSet[f.key] {
		return fmt.Errorf("%s is set twice: keep one", f.key)
	}
	isSet[f.key] = true
	values, problem := scalars(f, value)
	if problem != "" {
		return fmt.Errorf("%s: %w", f.key, f.concealed(errors.New(problem)))
	}
	if err := f.set(s, f.cleaned(values)); err != nil {
		return fmt.Errorf("%s: %w", f.key, f.concealed(err))
	}
	return nil
}

func formatRecord(s *Settings, fields []Setting) string {
	var texts []string
	for _, f := range fields {
		if text := f.get(s); !slices.Contains([]string{"", `""`, "[]", "{}", "0s"}, text) {
			texts = append(texts, f.key+": "+text)
		}
	}
	return "{" + strings.Join(texts, ", ") + "}"
}

func textNode(text string, line int) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text, Line: line}
}

// applyRecords sets a list of records, or reports the problems of its entries. node is a list, or its only entry.
func (r *reader) applyRecords(s Setting, node *yaml.Node, at origin) {
	entries := []*yaml.Node{node}
	if node.Kind == yaml.SequenceNode {
		entries = node.Content
	}
	if isNull(node) {
		r.reportSetting(s.key, at.Problem, "has no value: give its entries, or remove the line")
	} else if r.applyEntries(s, entries, at) {
		for _, entry := range entries {
			r.warnAboutFields(s, entry, at.Problem)
		}
	}
}

// givenField is a field of a record with its values as they were written.
type givenField struct {
	Setting
	values []string
	line   int
}

// givenFields returns the fields of a valid entry. Those of other lists than records have none.
func (s Setting) givenFields(entry *yaml.Node) (all []givenField) {
	if s.fields == nil {
		return nil
	}
	pairs, _ := s.pairs(resolveAlias(entry))
	for pair := range slices.Chunk(pairs, 2) {
		f := s.fields[indexOfField(s.fields, resolveAlias(pair[0]).Value)]
		values, _ := scalars(f, resolveAlias(pair[1]))
		all = append(all, givenField{f, f.cleaned(values), pair[0].Line})
	}
	return all
}

func indexOfField(fields []Setting, name string) int {
	return slices.IndexFunc(fields, func(f Setting) bool { return folded(f.key) == folded(name) })
}

// recordsIn returns the value of a variable or a flag as YAML. A text without brackets or braces is one entry, because
// it can be a command line with commas. So is each text within a list, unless it has braces.
func recordsIn(text string) (*yaml.Node, error) {
	if !isFlow(text) {
		return textNode(text, 0), nil
	}
	node, ok := flowNode(text)
	if !ok {
		text = strings.Replace(text, ":", ": ", 1) // JSON needs no space before a secret
		return nil, fmt.Errorf("%q is not YAML or JSON: write it like [{name: value, other: \"a, b\"}], and check the quotes", firstWord(text))
	}
	for i, entry := range node.Content {
		if node.Kind == yaml.SequenceNode && entry.Kind == yaml.ScalarNode && strings.HasPrefix(strings.TrimSpace(entry.Value), "{") {
			var err error
			if node.Content[i], err = recordsIn(entry.Value); err != nil {
				return nil, err
			}
		}
	}
	return node, nil
}
