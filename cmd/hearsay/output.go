package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
)

// printJSON prints indented JSON that is safe for a terminal.
func printJSON(w io.Writer, v any) error {
	encoder := json.NewEncoder(terminal.Escaped(w))
	encoder.SetIndent("", "  ")
	return encoder.Encode(v)
}

// knownMembers returns all members of a view, the live ones first.
func knownMembers(view *hearsay.View) []hearsay.Member {
	return slices.AppendSeq(slices.Collect(view.Members()), view.Gone())
}

// memberHealthColumn is healthColumn with the services that are not well.
func memberHealthColumn(m hearsay.Member) string { return healthColumn(m.Health) + ailingServices(m) }

// ailingServices returns a text such as " (web unhealthy, 3 services degraded)", or "".
func ailingServices(m hearsay.Member) string {
	byHealth := make(map[hearsay.Health][]string)
	for name, health := range m.ServiceHealth {
		byHealth[health] = append(byHealth[health], name)
	}
	var parts []string
	for _, health := range []hearsay.Health{hearsay.HealthUnhealthy, hearsay.HealthDegraded} {
		if names := byHealth[health]; len(names) == 1 {
			parts = append(parts, fmt.Sprintf("%s %v", cli.Word(names[0]), health))
		} else if len(names) > 1 {
			parts = append(parts, fmt.Sprintf("%d services %v", len(names), health))
		}
	}
	if len(parts) == 0 || !m.Status.Live() {
		return ""
	}
	return " (" + strings.Join(parts, ", ") + ")"
}

// serviceTexts returns texts such as db=10.0.0.7:5432, api=10.0.0.7:81(degraded) and web(unhealthy).
func serviceTexts(m hearsay.Member) (texts []string) {
	for _, s := range m.Services {
		texts = append(texts, s.Name+"="+s.Address.String()+choose(m.ServiceHealth[s.Name] == hearsay.HealthDegraded, "(degraded)", ""))
	}
	for _, name := range slices.Sorted(maps.Keys(m.ServiceHealth)) {
		if m.ServiceHealth[name] == hearsay.HealthUnhealthy {
			texts = append(texts, name+"(unhealthy)")
		}
	}
	return texts
}

// healthColumn returns the health in a table, where "-" stands for none.
func healthColumn(health hearsay.Health) string {
	if health == hearsay.HealthUnreported {
		return "-"
	}
	return health.String()
}

// allMembers returns a phrase for all members of a cluster of n.
func allMembers(n int) string {
	if n == 1 {
		return "the only member"
	}
	return fmt.Sprintf("all %d members", n)
}

// quarantineNote qualifies a statement about all members, if a quarantine makes their views differ.
func quarantineNote(isPartial bool) string {
	return choose(isPartial, ", apart from quarantines; to see them, run: hearsay doctor", "")
}

// counted returns a number with the words that follow it, as in "1 member is" and "2 members are".
func counted(n int, singular, plural string) string {
	if n == 1 {
		return "1 " + singular
	}
	return fmt.Sprintf("%d %s", n, plural)
}

// words joins texts with spaces. An empty list is "-".
func words(texts []string) string {
	shown := make([]string, len(texts))
	for i, text := range texts {
		shown[i] = cli.Word(text)
	}
	return cmp.Or(strings.Join(shown, " "), "-")
}

// maxListedWords is the number of texts that someWords names.
const maxListedWords = 8

// someWords is words for a list that can be long. It counts the rest.
func someWords(texts []string) string {
	if len(texts) <= maxListedWords {
		return words(texts)
	}
	return fmt.Sprintf("%s and %d more", words(texts[:maxListedWords]), len(texts)-maxListedWords)
}

// printableMetrics returns metrics that are safe for a terminal. Their format has no escapes for
// control characters, so the value of a label gets the text of the escape.
func printableMetrics(text []byte) string {
	var b strings.Builder
	for _, r := range string(text) {
		if unicode.IsGraphic(r) || r == '\n' {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.ReplaceAll(terminal.Printable(string(r)), `\`, `\\`))
		}
	}
	return b.String()
}
