package config

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write docs/configuration.md")

const documentation = "../docs/configuration.md"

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
		t.Errorf("%s differs from the table: run make config-docs", documentation)
	}
}

// introductions are the texts before the settings of each section.
var introductions = map[string]string{
	"": `# Configuration

<!-- Generated from the table in config/ by "make config-docs". A test compares them. -->

Every setting has a default, apart from the certificates and the address for QUIC. So the file
is optional: ` + "`hearsay agent`" + ` starts a node without one. A typical file, for example ` + "`node.yaml`" + `:

` + "```yaml" + `
cluster: demo
node_id: node-1
transport: udp
seeds: [seed-1.example.com]
udp:
  key_file: keys
` + "```" + `

` + "`hearsay keygen -file keys`" + ` creates the key file, and
` + "`hearsay agent -config node.yaml`" + ` starts a node. A program reads the same file with
package ` + "`config`" + `.

- **Sources.** A setting can come from the file, from an environment variable or from a
  flag. Flags override variables, and variables override the file.
- **Variables.** The variable of a setting is HEARSAY_ and its name in capitals, with _ for a
  dot: HEARSAY_UDP_KEY_FILE. An empty variable counts as not set. Lists are separated by commas.
- **Shared file.** An application can keep its own settings in the same file. If the file
  has the top-level key ` + "`hearsay`" + `, all settings of this page are below it.
- **Spellings.** These rules hold for all sources. The names of settings, and fixed values such as udp or true, are
  case-insensitive. Underscores, hyphens and spaces in a name are ignored, so node_id, node-id and nodeId are the same
  setting. If a value is refused, the error shows the forms that work.

  | | accepted | refused |
  |---|---|---|
  | duration | 100ms, 1.5 s, 2 minutes, 1h 30m, 7d, PT5S | 5, 5M, 1,500s |
  | bytes | 1160, 64KiB, 1.5 MiB, 4Mi, 1GiB | 64MB, 64k |
  | number | 1000, 1_000, 1e3, "1000"; 0.05, 5 % | 1,000, 1.000 |
  | true, false | yes, on, 1; no, off, 0 | |
  | address | 10.0.0.1:7946, "[fd00::7]:7946", localhost; to listen also 7946 and :7946 | |
  | list | [a, b], "a, b", JSON; addresses also with spaces or semicolons | |
  | text | as it is written: 1.10 stays 1.10, and NO stays NO | |

  Files may be UTF-8 or UTF-16, with any line ends. They may be indented by tabs or by spaces, but not by both.
- **Labels and services** are one setting each. In a flag, write ` + "`-set labels=shard=7,team=core`" + ` or
  ` + "`-set services=http=8080`" + `, and in a variable HEARSAY_LABELS=shard=7,team=core. A later source or flag replaces all entries.
- **File names.** A relative path is resolved against the directory of the configuration file, also if it comes
  from a variable. Without a configuration file, it is resolved against the working directory.
- **Errors.** A configuration is used only if all of it is valid. Otherwise every problem is
  reported with its line and the remedy.

## Check a configuration

` + "`hearsay agent -config node.yaml -check`" + ` reads the configuration and the files that it names, and starts no node.
Run it as the agent's user and with the agent's variables, because root can read files that the agent cannot.
It prints each setting as it was understood, and where the value comes from. It never prints a key.

    SETTING          SOURCE           VALUE
    cluster          HEARSAY_CLUSTER  "prod"
    seeds            node.yaml:4      ["seed-1.example.com:7946"]
    probe_interval   default          1s

The exit code is 0 for a valid configuration, 78 for an invalid one, and 2 for an invalid command line.

Some configurations are valid, but probably not what you meant. Docker, for example, reads the line
` + "`HEARSAY_CLUSTER=prod # checked`" + ` with the comment as a part of the name, so the node belongs to another cluster.
The agent then starts, and logs a warning. ` + "`-check`" + ` logs the same warnings, and ` + "`-check -strict`" + ` ends with code 78 if there is one.
Use that form before a deployment. The agent warns if:

- a value has what looks like a comment, quotes, outer spaces, an invisible character, or a placeholder such as ${HOST};
- a variable is no setting but resembles one, such as hearsay_cluster or HEARSAY_KEY_FILE;
- a section belongs to a transport that the node does not use, or the file is empty;
- a seed is on another host, but the agent listens only on a loopback address, as it does without a key;
- other users can read a key file, or a certificate or its authority expires soon.

## Node
`,
	"agent": `
## Agent

Only ` + "`hearsay agent`" + ` reads the section ` + "`agent`" + `. A Go program refuses it, and ignores its variables.

Some of its settings are lists of entries. A row such as ` + "`agent.checks[].interval`" + ` describes one field of an entry:

` + "```yaml" + `
agent:
  checks:
    - name: web
      http: http://127.0.0.1:8080/health
      interval: 2s
` + "```" + `

A variable or a flag has one entry, such as ` + "`{name: web, tcp: 8080}`" + `, or a list of them in brackets. It replaces all
entries of the file.
`,
	"udp":    "\n## `transport: udp`\n",
	"quic":   "\n## `transport: quic`\n",
	"memory": "\n## `transport: memory`\n\nA simulated network within one process, for tests and demonstrations.\n",
}

// document returns the documentation of the table.
func document(rows []setting) string {
	var b strings.Builder
	section := "none"
	for _, row := range rows {
		if row.section() != section {
			section = row.section()
			b.WriteString(introductions[section] + "\n| setting | values | default | meaning |\n|---|---|---|---|\n")
		}
		b.WriteString(documentRow(row.key, row))
		for _, field := range row.fields {
			b.WriteString(documentRow(row.key+"[]."+field.key, field))
		}
	}
	return b.String()
}

func documentRow(key string, row setting) string {
	values, defaultValue := row.typeName, row.defaultValue
	if row.min != "" {
		values += fmt.Sprintf(", %s to %s", row.min, row.max)
	}
	switch {
	case row.isRequired:
		defaultValue = "required"
	case row.isList && !row.isDefaultComputed:
		defaultValue = "none"
	}
	return fmt.Sprintf("| `%s` | %s | %s | %s |\n", key, values, defaultValue, strings.Join(strings.Fields(row.description), " "))
}
