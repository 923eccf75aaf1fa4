package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var update = flag.Bool("update", false, "rewrite the command reference")

const (
	referenceDir    = "../../docs/reference"
	updateReference = "go test ./cmd/hearsay -run TestCommandReference -update"
	generatedNote   = "<!-- Generated from the help by \"" + updateReference + "\". Do not edit. -->"
)

// referencePages assigns the top-level commands to pages.
var referencePages = []struct{ file, title, commands string }{
	{"agent", "Running an agent", "agent"},
	{"node", "Managing a node", "reload leave log-level health checks renew service state"},
	{"inspect", "Inspecting a cluster", "status members doctor wait shards"},
	{"watch", "Watching a cluster", "watch top ui"},
	{"membership", "Changing the membership", "join forget quarantine release"},
	{"quorum", "Using locks and the quorum", "lock quorum"},
	{"kv", "Using the key-value store", "kv"},
	{"field", "Using typed cluster state", "field"},
	{"map", "Using sharded maps", "map"},
	{"call", "Calling methods", "call"},
	{"topics", "Using topics", "publish subscribe"},
	{"keys", "Managing keys and certificates", "keygen cert keys"},
	{"development", "Running demos and simulations", "dev sim"},
	{"help", "Getting help", "help version completion man"},
}

func TestCommandReference(t *testing.T) {
	pages := commandReference(t)
	for name, want := range pages {
		path := filepath.Join(referenceDir, name)
		if *update {
			if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, _ := os.ReadFile(path); strings.ReplaceAll(string(got), "\r\n", "\n") != want {
			t.Errorf("%s is out of date: run %s", path, updateReference)
		}
	}
	files, _ := filepath.Glob(referenceDir + "/commands/*")
	for _, file := range files {
		if pages["commands/"+filepath.Base(file)] == "" {
			t.Errorf("%s is not generated: delete it", file)
		}
	}
}

// commandReference returns the text of each page, by its path below referenceDir.
func commandReference(t *testing.T) map[string]string {
	node, observer := pflag.NewFlagSet("", 0), pflag.NewFlagSet("", 0)
	new(nodeFlags).register(node)
	new(clusterFlags).register(observer)
	shared := []sharedFlags{{"observer", flagRows(observer)}, {"connection", flagRows(node)}}

	unlisted := make(map[string]*cobra.Command)
	for _, c := range newRoot().Commands() {
		unlisted[c.Name()] = c
	}
	pages := make(map[string]string)
	index := "# Command reference\n\n" + generatedNote + "\n\n" +
		"The `hearsay` command runs agents and operates clusters. `hearsay help COMMAND` shows this reference in the terminal.\n" +
		"Flags take one dash or two. [Exit codes](exit-codes.md) are listed separately.\n\n| Command | Purpose |\n|---|---|\n"
	for _, page := range referencePages {
		path := "commands/" + page.file + ".md"
		pages[path] = fmt.Sprintf("# %s\n\n%s\n\nPart of the [command reference](../commands.md).\n", page.title, generatedNote)
		for name := range strings.FieldsSeq(page.commands) {
			c := unlisted[name]
			if c == nil {
				t.Fatalf("referencePages: %s is unknown or listed twice", name)
			}
			delete(unlisted, name)
			index += fmt.Sprintf("| [`%s`](%s#%s) | %s |\n", name, path, pageName(c), c.Short)
			visit(c, func(c *cobra.Command) { pages[path] += commandSection(c, shared) })
		}
	}
	for name := range unlisted {
		t.Errorf("add %s to referencePages", name)
	}
	pages["commands.md"] = index +
		"\n## Connection flags\n\nCommands that talk to a running node take these flags.\n" + flagTable(flagRows(node)) +
		"\n## Observer flags\n\nSome commands can inspect a cluster without a local node.\n" + helpAsMarkdown(clusterHelp) +
		flagTable(flagRows(observer))
	return pages
}

// sharedFlags is a group of flags that the index describes once.
type sharedFlags struct {
	name string
	rows []string
}

func commandSection(c *cobra.Command, shared []sharedFlags) string {
	text := fmt.Sprintf("\n## %s\n\nUsage: `%s`\n", c.CommandPath(), c.UseLine())
	text += helpAsMarkdown(strings.Replace(c.Long, clusterHelp, "", 1))
	if !c.HasSubCommands() || c.HasFlags() {
		text += codeBlock("sh", c.Example)
	}
	rows := flagRows(c.LocalFlags())
	for _, group := range shared {
		own := slices.DeleteFunc(slices.Clone(rows), func(row string) bool { return slices.Contains(group.rows, row) })
		// A command may have its own -timeout.
		if len(rows)-len(own) >= len(group.rows)-1 && c.Flags().Lookup("timeout") != nil {
			return text + flagTable(own) + fmt.Sprintf("\nTakes the [%s flags](../commands.md#%[1]s-flags).\n", group.name)
		}
	}
	return text + flagTable(rows)
}

func flagRows(flags *pflag.FlagSet) (rows []string) {
	flags.VisitAll(func(f *pflag.Flag) {
		value, usage := pflag.UnquoteUsage(f)
		if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
			usage += " (default " + f.DefValue + ")"
		}
		usage = strings.ReplaceAll(withCodeSpans(strings.ToUpper(usage[:1])+usage[1:]), "|", `\|`)
		rows = append(rows, fmt.Sprintf("| `%s` | %s |\n", strings.TrimSpace("-"+f.Name+" "+strings.ToUpper(value)), usage))
	})
	return rows
}

func flagTable(rows []string) string {
	if len(rows) == 0 {
		return ""
	}
	return "\n| Flag | Description |\n|---|---|\n" + strings.Join(rows, "")
}

func helpAsMarkdown(help string) (text string) {
	for paragraph := range strings.SplitSeq(strings.TrimSpace(help), "\n\n") {
		switch {
		case strings.HasPrefix(paragraph, "Exit codes:\n"):
			text += "\nThis command has its own [exit codes](../exit-codes.md).\n"
		case strings.HasPrefix(paragraph, "  hearsay "):
			text += codeBlock("sh", paragraph)
		case strings.Contains("\n"+paragraph, "\n  "):
			text += codeBlock("text", paragraph)
		default:
			text += "\n" + withCodeSpans(paragraph) + "\n"
		}
	}
	return text
}

func codeBlock(language, indented string) string {
	return "\n```" + language + strings.ReplaceAll("\n"+indented, "\n  ", "\n") + "\n```\n"
}

// codeInHelp matches quoted text, flags and URLs.
var codeInHelp = regexp.MustCompile(`(^|[\s(])(?:"([^"]+)"|(-[a-z][a-z-]*|[\w=]+://[\w/.:]*\w))`)

func withCodeSpans(text string) string { return codeInHelp.ReplaceAllString(text, "$1`$2$3`") }
