package config

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

// oddText is a value from the parts that a reader is tempted to tidy. It has one line, and no slash, because paths are cleaned.
var oddText = rapid.Map(rapid.SliceOfN(rapid.OneOf(
	rapid.SampledFrom([]string{"a", "é", "🙂", "007", " ", "  ", "\t", ", ", "::1", "[::1]:7", "fd00::", `"`, "'", "“", "”", `\`, "#", "=", "- ", ": "}),
	rapid.SampledFrom([]string{"\u00a0", "\u200b", "\u200c", "\u3000", "\ufeff", "\ufffd", "\u0085", "\u2028", "\u2029", "\x1a", "\x00"}),
	rapid.StringOfN(rapid.Rune().Filter(func(r rune) bool { return !strings.ContainsRune("\n\r/", r) }), 1, 1, -1),
), 1, 5), func(parts []string) string { return strings.Join(parts, "") })

// spell returns a value in one of the forms of YAML that can hold it. A block is for a key with an indent of up to two.
func spell(t *rapid.T, value string) string {
	forms := []string{strconv.Quote(value), "'" + strings.ReplaceAll(value, "'", "''") + "'"}
	if strings.Trim(value, " \t") != value {
		return rapid.SampledFrom(forms).Draw(t, "quoted")
	}
	forms = append(forms, "|-\n    "+value)
	hasComment := strings.Contains(value, " #") || strings.Contains(value, "\t#")
	if !hasComment && !strings.ContainsAny(value[:1], `"'#&!|>`) {
		forms = append(forms, value)
	}
	return rapid.SampledFrom(forms).Draw(t, "form")
}

func TestAValueArrivesAsWrittenOrTheFileIsRefused(t *testing.T) {
	others := rapid.SampledFrom([]string{
		"", "\t\n", "# \u200b\n", "udp:\n\tinsecure: true\n", "udp:\n\u00a0\u00a0insecure: true\n", "listen: [::1]:7946\n", "listen: ::\n",
		"seeds:\n  - [fd00::7]:7\n", "udp.allow: [10.0.0.0/8, ::1]\n", "takeover:\u00a0true\n",
	})
	settings := map[string]func(*Settings) string{
		"zone: %s\n":            func(s *Settings) string { return s.Node.Zone },
		"labels:\n  note: %s\n": func(s *Settings) string { return s.Node.Labels["note"] },
		"roles:\n  - %s\n":      func(s *Settings) string { return strings.Join(s.Node.Roles, "\n") },
		"data_dir: %s\n":        func(s *Settings) string { return s.Node.DataDir },
	}
	accepted := 0
	property.Check(t, func(t *rapid.T) {
		value := oddText.Draw(t, "value")
		form := rapid.SampledFrom(slices.Sorted(maps.Keys(settings))).Draw(t, "setting")
		lines := []string{others.Draw(t, "other"), fmt.Sprintf(form, spell(t, value))}
		file := strings.Join(rapid.Permutation(lines).Draw(t, "lines"), "")
		s, err := Parse("node.yaml", []byte(file), nil, []string{"node_id=n1"})
		if err != nil {
			return
		}
		accepted++
		if got := settings[form](s); got != value {
			t.Fatalf("%q arrives as %q from %q", value, got, file)
		}
	})
	if accepted == 0 {
		t.Error("all files were refused")
	}
}

func TestFileAsEditorsAndTemplatesSaveIt(t *testing.T) {
	const file = "node_id: nö1🙂\nseeds:\n  - a\n  - b\nudp:\n  insecure: true # for now\n"
	with := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(file) }
	wide := func(order unicode.Endianness, mark unicode.BOMPolicy) string {
		encoded, _ := unicode.UTF16(order, mark).NewEncoder().String(with("\n", "\r\n"))
		return encoded
	}
	clean := outcome(file, nil, nil)
	if !strings.Contains(clean, "NodeID:nö1🙂 ") {
		t.Fatal(clean)
	}
	for _, source := range []string{
		with("\n", "\r\n"), with("\n", "\r"), "\ufeff" + file, wide(unicode.LittleEndian, unicode.UseBOM), wide(unicode.BigEndian, unicode.UseBOM),
		with("\n", "\n\t\n"), with("- ", "-\t"), "---\n---\n" + file + "---\n", with("node_id", "nodeId", "udp", "UDP"), with("node_id", "Node-ID"),
	} {
		if got := outcome(source, nil, nil); got != clean {
			t.Errorf("%q:\n%s\nwant\n%s", source, got, clean)
		}
	}
	for source, want := range map[string]string{
		with("for now", "f\xfcr jetzt"):                 ":6: the text is not UTF-8",
		with("\n", "\r", "- b", "- \xe4"):               ":4: the text is not UTF-8",
		wide(unicode.LittleEndian, unicode.IgnoreBOM):   ":1: the text has a zero byte, as in binary data or in UTF-16 without",
		wide(unicode.BigEndian, unicode.IgnoreBOM):      ":1: the text has a zero byte",
		wide(unicode.LittleEndian, unicode.UseBOM)[:28]: ":1: the text in UTF-16 is damaged",
		file + "\ufeffzone: a":                          ":7: the line begins with a byte order mark",
		file + "\x1a":                                   ":7: the line has the invisible character U+001A",
		with("  ", "\u00a0\u00a0"):                      ":3: the line begins with the special space U+00A0",
		with("- ", "-"):                                 ":2: seeds: is text",
		file + "nodeID: n2":                             "is set twice",
		file + `labels: '{"a":"1"},b=2'`:                "is not YAML or JSON",
		file + "roles:\n  web\n  db":                    "roles: is text",
		file + "zone: !vault 0123":                      "another program must replace",
	} {
		if got := outcome(source, nil, nil); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %q", source, got, want)
		}
	}
}

func TestWhatIsNotYAMLIsRefusedAtItsLine(t *testing.T) {
	const tabs = "not with tabs"
	// The mistake is in the line with the comment.
	for lines, want := range map[string]string{
		"labels:\n\tnote: a #":                       tabs,
		"labels:\n  a: b\n\n\tnote: a #":             tabs,
		"udp:\n  listen: 1\n  \tinsecure: true #":    tabs,
		"seeds:\n  - a\n\t- b #":                     tabs,
		"labels:\n    a: b\n    c: d\n  e: f #":      "indent",
		"observer: no\nzone = a #":                   "`name: value`",
		"labels:\n  a = b\n  c: d #":                 "an earlier line lacks its colon",
		"```yaml #":                                  "`name: value`",
		"zone: \"a #":                                "quotes",
		`data_dir: "C:\data" #`:                      "'quotes'",
		`zone: "\ud83d\ude42" #`:                     "the character itself",
		"...\n%YAML 1.2 #\n---":                      "remove the line with %YAML",
		"zone: *other #":                             "unknown anchor",
		"roles: [a, b\nzone: a #":                    "after the bracket on line",
		"listen: [::1]:7946 #":                       quoteIPv6,
		"listen: [fd00::1] #":                        quoteIPv6,
		"listen: :: #":                               quoteIPv6,
		"udp:\n  deny: []\n  listen: [::]:7946 #":    quoteIPv6,
		"seeds:\n  - a\n  - [fe80::1%eth0]:7946 #":   quoteIPv6,
		"seeds: [a, [fd00::7]:7946] #":               quoteIPv6,
		"udp.allow: #\n  - 10.0.0.0/8\n  - fd00::":   quoteIPv6,
		"seeds: #\n  - a.example.com\n  - [fd00::7]": quoteIPv6,
	} {
		for _, before := range []string{"", "cluster: a\n\ntakeover: true\n"} {
			file := before + lines + "\n\nnode_id: n1\n"
			upToMistake, _, _ := strings.Cut(file, "#")
			place := fmt.Sprintf("error: node.yaml:%d: ", 1+strings.Count(upToMistake, "\n"))
			if got := outcome(file, nil, nil); !strings.HasPrefix(got, place) || !strings.Contains(got, want) {
				t.Errorf("%q: %s, want %s%s", file, got, place, want)
			}
		}
	}
}
