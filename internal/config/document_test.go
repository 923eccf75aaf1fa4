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

func TestCommonAndRareSettingsExist(t *testing.T) {
	for _, name := range slices.Concat(commonSettings, rareSettings) {
		if !slices.ContainsFunc(agentTable(), func(row Setting) bool { return isNamed(row, name) }) {
			t.Errorf("there is no setting %s", name)
		}
	}
}

// commonSettings open the page, in this order.
var commonSettings = strings.Fields(`cluster node_id seeds data_dir listen advertise transport udp.key_file
	tls.cert_file tls.key_file tls.ca_file agent.quorum.expect agent.metrics`)

// rareSettings end the page. A name stands for the setting of that name in any section, or for a whole section.
var rareSettings = strings.Fields(`tick_interval gossip_interval topology_interval seed_interval tombstone_retention quick_return
	state_file reload_interval inbox_slots max_connections dial_timeout idle_timeout senders unknown_source_rate max_datagram_bytes
	receive_max_bytes send_queue read_buffer_bytes write_buffer_bytes handshake_rate max_envelope_bytes queue_envelopes queue_bytes
	queue_expiry stream_bytes stream_timeout max_dials_in_flight backoff_min backoff_max memory
	kv_file changes_file quorum.dir max_streams program_grace publisher keep_node_id`)

func isNamed(row Setting, name string) bool {
	return row.key == name || row.key == row.section()+"."+name || row.section() == name
}

const pageIntroduction = `# Settings

<!-- Generated from the tables in internal/config and internal/agent/settings by "make reference-docs". Do not edit. -->

Most clusters need only the first table. [Configure a node](../guides/configuration.md) explains where settings go, and how to write
their values.
`

// The parts of the page.
const (
	commonPart = "\n## Common settings\n"
	nodePart   = "\n## Node\n"

	transportsPart = "\n## Transports\n\n" +
		"A setting in the section `udp`, `quic` or `tcp` overrides `listen` or `tls` for that transport. UDP ignores `tls`.\n" +
		"If a setting of TCP is still unset after that, TCP takes it from the section `quic`. For an address, `allow` or `deny`, TCP\n" +
		"finally tries the section `udp`.\n"

	agentPart = "\n## Agent\n\n" +
		"The section `agent` is for the agent, and for programs on [package `app`](../guides/app.md), which read the settings of\n" +
		"the features that they run. Other Go programs reject a file with this section.\n" +
		"A name with `[]` is a field of each entry of a list.\n"

	rarePart = "\n## Settings that you should not need\n\n" +
		"Leave these alone unless a message from hearsay or a page of this manual names one. An *envelope* is one message between two nodes.\n" +
		"The `memory` transport simulates a network inside one process, for tests.\n"
)

// document returns the documentation of the table.
func document(rows []Setting) string {
	groups := groupShared(rows)
	slices.SortStableFunc(groups, func(a, b []Setting) int {
		return slices.Index(commonSettings, a[0].key) - slices.Index(commonSettings, b[0].key)
	})
	tables := map[string]string{} // the rows of each part
	for _, group := range groups {
		part := partOf(group[0])
		tables[part] += documentRow("", group...)
		for _, field := range group[0].fields {
			tables[part] += documentRow(group[0].key+"[].", field)
		}
	}
	page := pageIntroduction
	for _, part := range []string{commonPart, nodePart, transportsPart, agentPart, rarePart} {
		page += part + "\n| Setting | Default | Description |\n|---|---|---|\n" + tables[part]
	}
	return page
}

func partOf(row Setting) string {
	switch {
	case slices.Contains(commonSettings, row.key):
		return commonPart
	case slices.ContainsFunc(rareSettings, func(name string) bool { return isNamed(row, name) }):
		return rarePart
	case row.section() == "":
		return nodePart
	case row.section() == agentSection:
		return agentPart
	}
	return transportsPart
}

// groupShared groups the settings that have the same name and meaning in several sections. Any other setting is a group of one.
func groupShared(rows []Setting) (groups [][]Setting) {
	meaning := func(row Setting) [3]string {
		return [3]string{strings.TrimPrefix(row.key, row.section()), row.typeName + row.min + row.max, row.description}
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
	switch { // other types are plain from the default and the description
	case first.min != "" && first.typeName != "text":
		description += " Range: " + first.min + " to " + first.max + "."
	case strings.Contains(first.typeName, ", "), first.isList && first.fields == nil && !first.hasNames:
		description += " Values: " + first.typeName + "."
	}
	return fmt.Sprintf("| %s | %s | %s |\n", strings.Join(keys, ", "), defaults, description)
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
