package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
)

func TestDocumentedCommandLinesExist(t *testing.T) {
	count := 0
	for _, page := range manual.Pages(t) {
		for _, block := range page.Blocks {
			for _, args := range commandLines(block) {
				count++
				if err := checkNames(args); err != nil {
					t.Errorf("%s: hearsay %s: %v", block.Position, strings.Join(args, " "), err)
				}
			}
		}
	}
	if count == 0 {
		t.Error("found no command lines")
	}
}

func TestMistakesInCommandLinesAreFound(t *testing.T) {
	for code, want := range map[string]int{
		"$ hearsay kv delete a":                             1,
		"$ hearsay keygen rotate":                           1,
		"$ A=b bin/hearsay agent \\\n -seed x &":            1,
		"$ sudo -u hearsay hearsay nodes | grep -v x":       1,
		"$ x=$(hearsay nodes) && go run ./cmd/hearsay no":   2,
		"$ kubectl exec pod -- hearsay status -wide":        1,
		"$ hearsay agent -on-event 'a -b' # hearsay nodes":  0,
		"$ hearsay kv add a -2\nhearsay kv add: some error": 0,
		"$ journalctl -u hearsay -f; cp bin/hearsay /opt":   0,
	} {
		got := 0
		for _, args := range commandLines(manual.Block{Language: "console", Code: code}) {
			if checkNames(args) != nil {
				got++
			}
		}
		if got != want {
			t.Errorf("%q: found %d mistakes, want %d", code, got, want)
		}
	}
}

var (
	shellQuoteOrComment = regexp.MustCompile(`(?m)'[^'\n]*'|"[^"\n]*"|(^|\s)#.*`)
	shellSeparator      = regexp.MustCompile("[|;&()<>`]")
	// invocation matches hearsay in the position of a command, possibly after a keyword or a wrapper.
	invocation = regexp.MustCompile(`^\s*(?:(?:\w+=\S*|sudo(?: -u \S+)?|go run|go tool|(?:ssh|timeout|docker exec) \S+|` +
		`kubectl .* --|if|then|do|while|until|exec|env|!)\s+)*(?:\S*/)?hearsay(?:@\S+)?\s(.*)`)
)

// commandLines returns the arguments of each hearsay command in an sh or console block.
func commandLines(block manual.Block) (all [][]string) {
	for line := range strings.Lines(strings.ReplaceAll(block.Code, "\\\n", " ")) {
		line, hasPrompt := strings.CutPrefix(line, "$ ")
		if block.Language != "sh" && (block.Language != "console" || !hasPrompt) {
			continue
		}
		line = shellQuoteOrComment.ReplaceAllStringFunc(line, func(text string) string {
			switch {
			case strings.HasPrefix(strings.TrimSpace(text), "#"):
				return ""
			case strings.HasPrefix(text, `"$(`):
				return text
			}
			return "QUOTED"
		})
		for _, command := range shellSeparator.Split(line, -1) {
			if match := invocation.FindStringSubmatch(command); match != nil {
				all = append(all, strings.Fields(match[1]))
			}
		}
	}
	return all
}

// checkNames checks that the command and flags of a command line exist. Values may be placeholders.
func checkNames(args []string) error {
	root := newRoot()
	c, args, err := root.Find(withTwoDashes(root, args))
	if err != nil {
		return err
	}
	c.InitDefaultHelpFlag()
	if err := c.Flags().ParseAll(args, func(*pflag.Flag, string) error { return nil }); err != nil {
		return err
	}
	if c.HasSubCommands() && c.Flags().NArg() > 0 {
		return fmt.Errorf("unknown command %q", c.Flags().Arg(0))
	}
	return nil
}
