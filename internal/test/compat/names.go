package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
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

const (
	// namesFile has the names of the previous release, one in each line.
	namesFile = "testdata/released.names"
	// changedFile has those of them that differ today, each with words of its upgrade step in the changelog.
	changedFile = "testdata/changed.names"
)

// recordVariable is the environment variable with the commit that is being recorded as a release.
const recordVariable = "COMPAT_RECORD"

// Recording returns the commit that is being recorded as a release, or "".
func Recording() string { return os.Getenv(recordVariable) }

// Check fails if a name of the previous release is missing today, or has another text, unless the changelog has its upgrade step.
// The names are in testdata/released.names of the package under test. While a release is recorded, Check replaces that file.
func Check(t testing.TB, today Names) {
	t.Helper()
	if Recording() != "" {
		err := errors.Join(os.MkdirAll("testdata", 0o777), os.RemoveAll(changedFile), os.WriteFile(namesFile, []byte(today.String()), 0o666))
		if err != nil {
			t.Fatal(err)
		}
	}
	var changed Names
	var steps string
	if _, err := os.Stat(changedFile); err == nil {
		changed, steps = readNames(t, changedFile), UpgradeSteps(t)
	}
	for _, problem := range unexplained(broken(readNames(t, namesFile), today), changed, steps) {
		t.Error(problem)
	}
}

// unexplained returns a sentence for each broken name without an upgrade step, and for each changed one that is not broken.
func unexplained(broken, changed Names, steps string) (problems []string) {
	for name, problem := range broken {
		switch words := changed[name]; {
		case words == "":
			problems = append(problems, fmt.Sprintf("%s %s: undo that, or add the name to %s, with words of its upgrade step", name, problem, changedFile))
		case !strings.Contains(steps, words):
			problems = append(problems, fmt.Sprintf("%s %s, but no upgrade step in the changelog says %q", name, problem, words))
		}
	}
	for name := range changed {
		if _, isBroken := broken[name]; !isBroken {
			problems = append(problems, fmt.Sprintf("%s has not changed: remove it from %s", name, changedFile))
		}
	}
	slices.Sort(problems)
	return problems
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

// broken returns the released names that programs can no longer use, each with the reason.
func broken(released, today Names) Names {
	reasons := make(Names)
	for name, was := range released {
		switch text, exists := today[name]; {
		case !exists:
			reasons[name] = fmt.Sprintf("is missing, and was %q", was)
		case !satisfies(text, was):
			reasons[name] = fmt.Sprintf("is %q, and was %q", text, was)
		}
	}
	return reasons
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
