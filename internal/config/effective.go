package config

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Value is the effective value of a setting, formatted for display.
type Value struct{ Key, Text, Source string }

const sourceDefault = "default"

// Values returns the settings of the node and its active transports, in the order of the configuration
// reference. They contain no secrets, because settings refer to keys only by file name, and
// SecretTexts hides its values.
func (s *Settings) Values() []Value {
	var all []Value
	for _, row := range table(s) {
		if row.isOfTransport() && !s.uses(row.section()) {
			continue
		}
		if IsCommon(row.key) && !s.isInherited(row.key) {
			continue
		}
		value := Value{row.key, row.get(s), sourceDefault}
		switch at, isSet := s.places[row.key]; {
		case s.inherited[row.key] != "":
			value.Source = s.inherited[row.key]
		case isSet:
			value.Source = at.source()
		case row.isDefaultComputed && slices.Contains([]string{"", `""`, "0", "0s"}, value.Text):
			value.Text, _, _ = strings.Cut(strings.ReplaceAll(row.defaultValue, "`", ""), ". ")
		}
		all = append(all, value)
	}
	return all
}

func getOne[T any](field *T, format func(T) string) func(*Settings) string {
	return func(s *Settings) string { return format(*field) }
}

func formatAny[T any](value T) string {
	if address, ok := any(value).(netip.AddrPort); ok {
		return formatAddress(address)
	}
	return fmt.Sprint(value)
}

func formatAddress(a netip.AddrPort) string {
	if !a.IsValid() {
		return ""
	}
	return a.String()
}

func formatList[T any](values []T) string {
	texts := make([]string, len(values))
	for i, value := range values {
		texts[i] = strconv.Quote(fmt.Sprint(value))
	}
	return "[" + strings.Join(texts, ", ") + "]"
}

func formatNames(values map[string]string) string {
	var texts []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		texts = append(texts, fmt.Sprintf("%q: %q", name, values[name]))
	}
	return "{" + strings.Join(texts, ", ") + "}"
}
