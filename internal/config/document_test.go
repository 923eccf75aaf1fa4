package config

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write docs/reference/configuration.md")

const documentation = "../../docs/reference/configuration.md"

func TestDocumentationEqualsTable(t *testing.T) {
	want := document(agentTable())
	if *update {
		if err := os.WriteFile(documentation, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(documentation)
	if err != nil {
		t.Fatal(err)
	}
	if strings.ReplaceAll(string(got), "\r\n", "\n") != want {
		t.Errorf("%s differs from the table: run make reference-docs", documentation)
	}
}

func TestDocumentationNamesEverySettingOnce(t *testing.T) {
	var firstColumn string
	for line := range strings.Lines(document(agentTable())) {
		if cells := strings.Split(line, "|"); len(cells) > 1 {
			firstColumn += cells[1]
		}
	}
	for _, row := range agentTable() {
		if count := strings.Count(firstColumn, "`"+row.key+"`"); count != 1 {
			t.Errorf("%s has %d rows", row.key, count)
		}
	}
}

// sharedSection is the part of the page with the settings that several transports have.
const sharedSection = "shared"

// introductions are the texts before the settings of each section.
var introductions = map[string]string{
	"": `# Configuration reference

<!-- Generated from the tables in internal/config and internal/agent/settings by "make reference-docs". Do not edit. -->

This page lists every setting of a node. Only QUIC and TCP have required settings; a UDP node can start without any.
[Configure a node](../guides/configuration.md) explains how to supply settings, and
[Configuration syntax](configuration-syntax.md) how to write their values. An *envelope* is the message that a transport
carries from one node to another.

## Node
`,
	"agent": `
## Agent

The agent reads this section, and [package app](../guides/app.md#configure-it) reads the settings of the parts that it runs.
Any other Go program rejects a file that contains it, and warns about its environment variables.
A row such as ` + "`" + `agent.checks[].interval` + "`" + ` describes a field of a [list entry](configuration-syntax.md#lists-of-entries).
`,
	sharedSection: "\n## Settings of several transports\n\nEach name applies to its own transport, except that [TCP](#tcp) inherits some.\n",
	"udp":         "\n## UDP\n",
	"quic":        "\n## QUIC\n",
	"tls": "\n## TLS\n\nThese settings serve QUIC and TCP, whose sections override them one by one. UDP ignores them, and encrypts\n" +
		"with `udp.key_file`. TCP needs none of them with `tcp.insecure`.\n",
	"tcp": "\n## TCP\n\nA setting that the `tcp` section lacks is inherited from `listen` or [`tls`](#tls), or else\n" +
		"from the `quic` section, even if the node does not use QUIC. Failing that,\n" +
		"`listen`, `advertise`, `allow` and `deny` are inherited from `udp`. `advertise` is inherited only from a section that\n" +
		"is bound by the same setting, and TLS settings are not inherited with `insecure`. Defaults apply last.\n",
	"memory": "\n## Memory\n\nThe memory transport simulates a network inside one process, for tests and demos.\n",
}

// document returns the documentation of the table.
func document(rows []Setting) string {
	tables := map[string]string{} // the rows of each section
	for _, group := range groupShared(rows) {
		tables[sectionOfGroup(group)] += documentRow("", group...)
		for _, field := range group[0].fields {
			tables[sectionOfGroup(group)] += documentRow(group[0].key+"[].", field)
		}
	}
	var b strings.Builder
	for _, section := range []string{"", "tls", sharedSection, "udp", "quic", "tcp", "memory", "agent"} {
		b.WriteString(introductions[section] + "\n| Setting | Values | Default | Description |\n|---|---|---|---|\n")
		b.WriteString(tables[section])
	}
	return b.String()
}

// groupShared groups the settings that have the same name and meaning in several sections. Any other setting is a group of one.
func groupShared(rows []Setting) (groups [][]Setting) {
	meaning := func(row Setting) [3]string {
		return [3]string{strings.TrimPrefix(row.key, row.section()), documentValues(row), row.description}
	}
	for _, row := range rows {
		i := slices.IndexFunc(groups, func(group []Setting) bool { return meaning(group[0]) == meaning(row) })
		switch {
		case i < 0:
			groups = append(groups, []Setting{row})
		case row.section() == "tls": // it comes first, because the others only override it
			groups[i] = slices.Insert(groups[i], 0, row)
		default:
			groups[i] = append(groups[i], row)
		}
	}
	return groups
}

func sectionOfGroup(group []Setting) string {
	if len(group) == 1 || group[0].section() == "tls" {
		return group[0].section()
	}
	return sharedSection
}

// documentRow returns one row for a group of settings, with the prefix before each key.
func documentRow(prefix string, group ...Setting) string {
	first := group[0]
	defaults := documentDefault(first)
	var keys []string
	for _, row := range group {
		keys = append(keys, "`"+prefix+row.key+"`")
		isInherited := first.section() == "tls"
		if !isInherited && documentDefault(row) != documentDefault(first) {
			defaults += fmt.Sprintf(". For `%s`: %s", row.section(), documentDefault(row))
		}
	}
	description := strings.Join(strings.Fields(first.description), " ")
	return fmt.Sprintf("| %s | %s | %s | %s |\n", strings.Join(keys, ", "), documentValues(first), defaults, description)
}

func documentValues(row Setting) string {
	if row.min == "" {
		return row.typeName
	}
	return fmt.Sprintf("%s, %s to %s", row.typeName, row.min, row.max)
}

func documentDefault(row Setting) string {
	switch {
	case row.isRequired:
		return "required"
	case row.isList && row.defaultValue == "":
		return "none"
	}
	return row.defaultValue
}
