package config

import (
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/test/compat"
)

// TestReleasedSettings fails if a file or an environment that is valid in the released
// version may have an error or another meaning.
func TestReleasedSettings(t *testing.T) {
	names := make(compat.Names)
	for _, row := range agentTable() {
		names["variable "+row.variable()] = row.key
		names[row.key] = describeSetting(names, row)
		if row.min != "" {
			names[row.key+" minimum"] = "at most " + plainNumber(t, row.min)
			names[row.key+" maximum"] = "at least " + plainNumber(t, row.max)
		}
	}
	for _, name := range []string{"released.yaml", "released-tcp.yaml", "released-tls.yaml"} {
		file, err := Load("testdata/"+name, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		addValues(names, name, reflect.ValueOf(*file))
	}
	compat.Check(t, names)
}

// addValues adds the value of each exported field that is set, also of those in other structs.
func addValues(names compat.Names, name string, v reflect.Value) {
	if _, hasText := v.Interface().(fmt.Stringer); v.Kind() == reflect.Struct && !hasText {
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.IsExported() {
				addValues(names, name+" "+field.Name, v.Field(i))
			}
		}
		return
	}
	if !v.IsZero() {
		names[name] = filepath.ToSlash(fmt.Sprint(v))
	}
}

// describeSetting returns the form of a setting and its default. The default of a number or a
// duration can improve, and so can a computed one. It adds a name for each word and each type of
// YAML that the setting accepts.
func describeSetting(names compat.Names, row Setting) string {
	for _, accepted := range acceptedTypes(row) {
		names[row.key+" "+accepted] = "accepted"
	}
	if words := strings.TrimPrefix(row.typeName, "list of "); strings.Contains(words, ", ") {
		for word := range strings.SplitSeq(words, ", ") {
			names[row.key+" "+word] = "accepted"
		}
	}
	isRange := row.min != "" && row.typeName != "text"
	switch {
	case row.hasNames:
		return "mapping"
	case row.isList:
		return "list"
	case isRange || row.isDefaultComputed || row.isRequired:
		return "value"
	}
	return fmt.Sprintf("value, default %q", row.defaultValue)
}

// plainNumber returns a limit in seconds or bytes.
func plainNumber(t *testing.T, text string) string {
	t.Helper()
	if d, err := time.ParseDuration(text); err == nil {
		return fmt.Sprint(d.Seconds())
	}
	n, err := notation.Bytes(strings.TrimSuffix(text, " bytes"))
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(n)
}

// acceptedTypes returns the YAML types that a value of a setting may have.
func acceptedTypes(row Setting) []string {
	return slices.DeleteFunc([]string{"!!str", "!!int", "!!float", "!!bool"}, func(tag string) bool {
		return typeProblem(row, &yaml.Node{Kind: yaml.ScalarNode, Tag: tag}) != ""
	})
}
