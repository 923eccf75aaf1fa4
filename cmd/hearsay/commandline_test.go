package main

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// newRoot returns the commands for a test that runs none of them.
func newRoot() *cobra.Command { return rootCommand(host{}) }

// visit calls f with a command and all commands below it.
func visit(c *cobra.Command, f func(*cobra.Command)) {
	f(c)
	for _, subcommand := range c.Commands() {
		visit(subcommand, f)
	}
}

func TestEveryCommandHasHelpWithExample(t *testing.T) {
	visit(newRoot(), func(c *cobra.Command) {
		if c.Short == "" || !strings.HasSuffix(strings.TrimSpace(c.Long), ".") || !strings.Contains(c.Example, c.CommandPath()) {
			t.Errorf("%s has no summary, no sentence or no example", c.CommandPath())
		}
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Usage == "" {
				t.Errorf("%s: -%s has no description", c.CommandPath(), f.Name)
			}
		})
	})
}

func TestExamplesAreValid(t *testing.T) {
	visit(newRoot(), func(c *cobra.Command) {
		for line := range strings.Lines(c.Example) {
			_, args, isCommand := strings.Cut(line, "hearsay ")
			if !isCommand || strings.Contains(line, "#") {
				continue
			}
			args, _, _ = strings.Cut(strings.NewReplacer(")", "|", ">", "|").Replace(args), "|") // the rest is for the shell
			if err := validate(strings.Fields(args)); err != nil {
				t.Errorf("hearsay %s: %v", args, err)
			}
		}
	})
}

var deployedCommand = regexp.MustCompile(`(?m)^(?:ExecStart=/usr/local/bin/hearsay|\s+args: \[|\s+command: \[/usr/local/bin/hearsay,)(.+)$`)

func TestDeployedCommandsAreValid(t *testing.T) {
	for file, count := range map[string]int{"hearsay.service": 1, "kubernetes.yaml": 1} {
		content, err := os.ReadFile("../../deploy/" + file)
		if err != nil {
			t.Fatal(err)
		}
		commands := deployedCommand.FindAllStringSubmatch(string(content), -1)
		if len(commands) != count {
			t.Errorf("%s has %d commands, want %d", file, len(commands), count)
		}
		for _, command := range commands {
			if err := validate(strings.Fields(strings.NewReplacer(",", "", `"`, "", "]", "").Replace(command[1]))); err != nil {
				t.Errorf("%s: hearsay %s: %v", file, command[1], err)
			}
		}
	}
}

// validate checks a command line without running it.
func validate(args []string) error {
	root := newRoot()
	c, args, err := root.Find(withTwoDashes(root, args))
	if err != nil {
		return err
	}
	if err := c.ParseFlags(args); err != nil {
		return err
	}
	err = c.ValidateArgs(c.Flags().Args())
	if c.PreRunE != nil {
		err = errors.Join(err, c.PreRunE(c, nil))
	}
	return err
}
