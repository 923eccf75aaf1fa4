package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Names contains names that programs of users depend on, each with the text that must not
// change, such as its type. The end of a text can be a limit, "at least 8" or "at most 8",
// within which the present value must stay.
type Names map[string]string

// namesFile returns the file with the names that a release has added or changed, one in each line.
func namesFile(release string) string {
	return filepath.Join("testdata", "released."+release+".names")
}

// recordVariable is the environment variable with the commit that is being recorded as a release.
const recordVariable = "COMPAT_RECORD"

// Recording returns the commit that is being recorded as a release, or "".
func Recording() string { return os.Getenv(recordVariable) }

// Check fails if a name of a release is missing today, or has another text. The released names are
// in testdata/released.*.names of the package under test.
func Check(t testing.TB, today Names) {
	t.Helper()
	recording := Recording()
	files, err := filepath.Glob(namesFile("*"))
	if err != nil || len(files) == 0 && recording == "" {
		t.Fatalf("there is no file %s: run .ci/compat record", namesFile("*"))
	}
	added := maps.Clone(today)
	for _, file := range files {
		if file == namesFile(recording) {
			continue
		}
		released := readNames(t, file)
		for _, problem := range broken(released, today) {
			t.Errorf("%s: %s", file, problem)
		}
		maps.DeleteFunc(added, func(name, text string) bool { return released[name] == text })
	}
	switch {
	case t.Failed():
		t.Logf("programs of users depend on these names; CONTRIBUTING.md explains how to replace one")
	case recording != "" && len(added) > 0:
		err := errors.Join(os.MkdirAll("testdata", 0o777), os.WriteFile(namesFile(recording), []byte(added.String()), 0o666))
		if err != nil {
			t.Fatal(err)
		}
	}
}

func readNames(t testing.TB, file string) Names {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	names, err := parse(string(content))
	if err != nil || len(names) == 0 {
		t.Fatalf("%s has %d names: %v", file, len(names), err)
	}
	return names
}

// String returns the content of a file with the names.
func (n Names) String() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(n)) {
		fmt.Fprintf(&b, "%s: %s\n", name, n[name])
	}
	return b.String()
}

// parse reads the content of a file.
func parse(content string) (Names, error) {
	names := make(Names)
	number := 0
	for line := range strings.Lines(content) {
		number++
		name, text, ok := strings.Cut(strings.TrimRight(line, "\r\n"), ": ")
		if _, isRepeated := names[name]; !ok || isRepeated {
			return nil, fmt.Errorf("line %d is no new name with a text: %q", number, line)
		}
		names[name] = text
	}
	return names, nil
}

// broken returns a sentence for each released name that programs can no longer use.
func broken(released, today Names) []string {
	var problems []string
	released = today.followAliases(released)
	for _, name := range slices.Sorted(maps.Keys(released)) {
		text, exists := today[name]
		switch {
		case !exists:
			problems = append(problems, fmt.Sprintf("%s is missing: in the released version it is %q", name, released[name]))
		case !satisfies(text, released[name]):
			problems = append(problems, fmt.Sprintf("%s is now %q: in the released version it is %q", name, text, released[name]))
		}
	}
	return problems
}

// limit matches a text that ends in a limit.
var limit = regexp.MustCompile(`^(.*)at (least|most) (\S+)$`)

// satisfies reports whether a text is the released one, or has a wider limit.
func satisfies(text, released string) bool {
	now, then := limit.FindStringSubmatch(text), limit.FindStringSubmatch(released)
	if now == nil || then == nil || now[1] != then[1] || now[2] != then[2] {
		return text == released
	}
	a, err1 := strconv.ParseFloat(now[3], 64)
	b, err2 := strconv.ParseFloat(then[3], 64)
	return err1 == nil && err2 == nil && (a == b || now[2] == "least" == (a > b))
}

// AddJSON adds the fields of a JSON document. The elements of a list have one name.
func (n Names) AddJSON(name string, document []byte) error {
	var value any
	if err := json.Unmarshal(document, &value); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	n.addValue(name, value)
	return nil
}

func (n Names) addValue(name string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for key, field := range value {
			n.addValue(name+"."+key, field)
		}
	case []any:
		n[name] = "list"
		for _, element := range value {
			n.addValue(name+"[]", element)
		}
	case string:
		n[name] = "text"
	case float64:
		n[name] = "number"
	case bool:
		n[name] = "true or false"
	}
}
