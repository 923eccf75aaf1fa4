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
	want := document(table())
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
- **Spellings.** These rules hold for all sources. Names and words can have any case, and a name any marks
  between its words: node_id, node-id, nodeId.

  | | accepted | refused, with the forms that work |
  |---|---|---|
  | duration | 100ms, 1.5 s, 2 minutes, 1h 30m, 7d, PT5S | 5, 5M, 1,500s |
  | bytes | 1160, 64KiB, 1.5 MiB, 4Mi, 1GiB | 64MB, 64k |
  | number | 1000, 1_000, 1e3, "1000"; 0.05, 5 % | 1,000, 1.000 |
  | true, false | yes, on, 1; no, off, 0 | |
  | address | 10.0.0.1:7946, "[fd00::7]:7946", localhost; to listen also 7946 and :7946 | |
  | list | [a, b], "a, b", JSON; addresses also with spaces or semicolons | |
  | text | as it is written: 1.10 stays 1.10, and NO stays NO | |

  Files may be UTF-8 or UTF-16, with any line ends. They may be indented by tabs or by spaces, but not by both.
- **Warnings.** The node starts, and logs a warning, if a section belongs to a transport that it does not use, or a text
  has quotes, outer spaces or a placeholder such as ${HOST}.
- **Check.** With the flag -check, the agent checks the configuration and the files that it names, and does not start.
- **File names.** A relative name is resolved against the directory of the configuration
  file.
- **Errors.** A configuration is used only if all of it is valid. Otherwise every problem is
  reported with its line and the remedy.

## Node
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
		values, defaultValue := row.typeName, row.defaultValue
		if row.min != "" {
			values += fmt.Sprintf(", %s to %s", row.min, row.max)
		}
		switch {
		case row.isRequired:
			defaultValue = "required"
		case row.isList:
			defaultValue = "none"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", row.key, values, defaultValue, strings.Join(strings.Fields(row.description), " "))
	}
	return b.String()
}
