package config

import (
	"flag"
	"fmt"
	"os"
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
	"udp":  "\n## UDP\n",
	"quic": "\n## QUIC\n\nA setting that is missing here is inherited from `listen` or [`tls`](#tls). The defaults below apply last.\n",
	"tls": "\n## TLS\n\nThese settings serve QUIC and TCP, whose sections override them one by one. UDP ignores them, and encrypts\n" +
		"with `udp.key_file`.\n",
	"tcp": "\n## TCP\n\nA setting that is missing here is inherited from `listen` or [`tls`](#tls), or else\n" +
		"from the `quic` section, even if the node does not use QUIC. Failing that,\n" +
		"`listen`, `advertise`, `allow` and `deny` are inherited from `udp`. `advertise` is inherited only from a section that\n" +
		"is bound by the same setting, and TLS settings are not inherited with `insecure`. The defaults below apply last.\n",
	"memory": "\n## Memory\n\nThe memory transport simulates a network inside one process, for tests and demos.\n",
}

// document returns the documentation of the table.
func document(rows []Setting) string {
	var b strings.Builder
	section := "none"
	for _, row := range rows {
		if row.section() != section {
			section = row.section()
			b.WriteString(introductions[section] + "\n| Setting | Values | Default | Description |\n|---|---|---|---|\n")
		}
		b.WriteString(documentRow(row.key, row))
		for _, field := range row.fields {
			b.WriteString(documentRow(row.key+"[]."+field.key, field))
		}
	}
	return b.String()
}

func documentRow(key string, row Setting) string {
	values, defaultValue := row.typeName, row.defaultValue
	if row.min != "" {
		values += fmt.Sprintf(", %s to %s", row.min, row.max)
	}
	switch {
	case row.isRequired:
		defaultValue = "required"
	case row.isList && defaultValue == "":
		defaultValue = "none"
	}
	return fmt.Sprintf("| `%s` | %s | %s | %s |\n", key, values, defaultValue, strings.Join(strings.Fields(row.description), " "))
}
