package config

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

// values are texts in and around the range of a numeric setting.
type values struct {
	min, max, below, above, negative, zero string
	isZeroAllowed                          bool
}

// valuesOf returns the texts to test a setting with, and false if it is not
// numeric.
func valuesOf(t *testing.T, row Setting) (values, bool) {
	t.Helper()
	switch {
	case row.typeName == "duration":
		least, most := parseDuration(t, row.min), parseDuration(t, row.max)
		return values{row.min, row.max, (least - 1).String(), (most + 1).String(), "-1s", "0s", least == 0}, true
	case row.typeName == "fraction":
		return values{row.min, row.max, "-0.0001", fmt.Sprint(parseFloat(t, row.max) + 0.0001), "-1", "0", true}, true
	case row.min != "" && row.typeName != "text":
		least, err1 := notation.Bytes(row.min)
		most, err2 := notation.Bytes(row.max)
		if err1 != nil || err2 != nil {
			t.Fatal(err1, err2)
		}
		return values{row.min, row.max, fmt.Sprint(least - 1), fmt.Sprint(most + 1), "-1", "0", least == 0}, true
	}
	return values{}, false
}

func TestNumbersAndDurationsAreWithinRange(t *testing.T) {
	tried := 0
	for _, row := range agentTable() {
		v, numeric := valuesOf(t, row)
		if !numeric {
			continue
		}
		tried++
		t.Run(row.key, func(t *testing.T) {
			if row.defaultValue == "" {
				t.Error("has no default")
			}
			good := []string{v.min, v.max}
			if !row.isDefaultComputed {
				good = append(good, row.defaultValue)
			}
			for _, text := range good {
				if err := row.set(new(Settings), []string{text}); err != nil {
					t.Errorf("%s is refused: %v", text, err)
				}
			}
			bad := []string{v.below, v.above, v.negative, "many", "", " ", "1e400", "0x10", "99999999999999999999", "NaN", "-Inf"}
			if !v.isZeroAllowed {
				bad = append(bad, v.zero)
			}
			for _, text := range bad {
				s := new(Settings)
				before := row.get(s)
				err := row.set(s, []string{text})
				if err == nil {
					t.Errorf("%q is accepted", text)
				} else if !strings.Contains(err.Error(), "give ") && !strings.Contains(err.Error(), "write ") {
					t.Errorf("%q: the error contains no remedy: %v", text, err)
				}
				if row.get(s) != before {
					t.Errorf("the refused value %q has changed the settings", text)
				}
			}
		})
	}
	if tried < 30 {
		t.Errorf("only %d settings are numeric: valuesOf misses some", tried)
	}
}

func TestNumericSettingsChangeTheirField(t *testing.T) {
	for _, row := range agentTable() {
		v, numeric := valuesOf(t, row)
		if !numeric {
			continue
		}
		s := new(Settings)
		before := row.get(s)
		if err := row.set(s, []string{v.max}); err != nil {
			t.Fatal(err)
		}
		if row.get(s) == before {
			t.Errorf("%s: setting it to %s changes nothing", row.key, v.max)
		}
	}
}

func TestEverySettingIsDocumented(t *testing.T) {
	seen := make(map[string]bool)
	rows := agentTable()
	for _, row := range rows {
		for _, field := range row.fields {
			field.key = row.key + "[]." + field.key
			rows = append(rows, field)
		}
	}
	for _, row := range rows {
		if seen[row.key] {
			t.Errorf("%s is in the table twice", row.key)
		}
		seen[row.key] = true
		if row.typeName == "" {
			t.Errorf("%s has no type", row.key)
		}
		if !strings.HasSuffix(row.description, ".") {
			t.Errorf("%s: %q is not a sentence", row.key, row.description)
		}
		if row.defaultValue == "" && !row.isRequired && !row.isList {
			t.Errorf("%s has no default and is not required", row.key)
		}
		if section := row.section(); section != "" && !slices.Contains([]string{agentSection, tlsSection}, section) && !row.isOfTransport() {
			t.Errorf("%s is in the section of an unknown transport", row.key)
		}
	}
}

// The packages behind the settings must accept every value in the range of the
// table.
func TestPackagesAcceptRangeOfTable(t *testing.T) {
	for i, row := range table(new(Settings)) {
		v, numeric := valuesOf(t, row)
		if !numeric {
			continue
		}
		t.Run(row.key, func(t *testing.T) {
			for _, text := range []string{v.min, v.max} {
				s := complete(t)
				if err := table(s)[i].set(s, []string{text}); err != nil {
					t.Fatal(err)
				}
				adjust(s, row.key, text == v.max)
				if err := validate(s, row.section()); err != nil {
					t.Errorf("%s is in the range of the table, but is refused: %v", text, err)
				}
			}
		})
	}
}

func parseDuration(t *testing.T, text string) time.Duration {
	t.Helper()
	d, err := time.ParseDuration(text)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func parseFloat(t *testing.T, text string) float64 {
	t.Helper()
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsNaN(f) {
		t.Fatal(text, err)
	}
	return f
}
