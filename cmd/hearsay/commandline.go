package main

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/certcmd"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/simcmd"
)

// otherCommands is the title and the ID of the last group in the help.
const otherCommands = "Other commands:"

// rootCommand returns the command hearsay with all commands.
func rootCommand(h host) *cobra.Command {
	root := newParent(&cobra.Command{
		Use:   "hearsay COMMAND",
		Short: "Run and operate nodes of a hearsay cluster",
		Long: `hearsay runs and operates the nodes of a gossip cluster. Standalone agents and nodes embedded in
Go programs can be members of the same cluster.

Run "hearsay help COMMAND" for details of a command.`,
		Example: `  # Start a node on this host.
  hearsay agent
  # Join the cluster of another host.
  hearsay agent -join HOST -key FILE
  # List the members of the cluster.
  hearsay members`,
		SilenceErrors: true,
		SilenceUsage:  true,
	})
	root.SetFlagErrorFunc(flagError)
	for _, group := range []struct {
		title    string
		commands []*cobra.Command
	}{
		{"Run a node:", []*cobra.Command{agentCommand(h), devCommand(h), reloadCommand(h), leaveCommand(h), logLevelCommand(h)}},
		{"Inspect the cluster:", []*cobra.Command{doctorCommand(h), statusCommand(h), membersCommand(h), watchCommand(h), topCommand(h), uiCommand(h), waitCommand(h), shardsCommand(h)}},
		{"Admit and exclude members:", []*cobra.Command{joinCommand(h), forgetCommand(h), quarantineCommand(h), releaseCommand(h)}},
		{"Report services and their health:", []*cobra.Command{serviceCommand(h), healthCommand(h), checksCommand(h), renewCommand(h)}},
		{"Use state and calls:", []*cobra.Command{stateCommand(h), kvCommand(h), fieldCommand(h), mapCommand(h), backupCommand(h), replicasCommand(h), callCommand(h)}},
		{"Use topics:", []*cobra.Command{publishCommand(h), subscribeCommand(h)}},
		{"Use the quorum:", []*cobra.Command{lockCommand(h), quorumCommand(h)}},
		{"Manage encryption:", []*cobra.Command{keysCommand(h), keygenCommand(), newParent(certcmd.Command())}},
		{otherCommands, []*cobra.Command{simcmd.Command(), versionCommand(), completionCommand(), manCommand()}},
	} {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title})
		for _, c := range group.commands {
			c.GroupID = group.title
			root.AddCommand(c)
		}
	}
	addHelp(root)
	checkOperands(root)
	refuseRepeatedFlags(root)
	return root
}

// newParent returns a command that does nothing without one of its subcommands.
func newParent(parent *cobra.Command, commands ...*cobra.Command) *cobra.Command {
	parent.Args = cobra.ArbitraryArgs
	parent.DisableFlagsInUseLine = true
	parent.FParseErrWhitelist.UnknownFlags = true // after an unknown command, report the command only
	parent.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			c.SetOut(c.ErrOrStderr())
			return errors.Join(c.Help(), cli.Usagef("COMMAND is missing"))
		}
		return unknownCommand(c, args[0])
	}
	parent.SuggestionsMinimumDistance = 2
	parent.AddCommand(commands...)
	return parent
}

// unknownCommand returns the error for a name that is no subcommand of c.
func unknownCommand(c *cobra.Command, name string) error {
	return cli.Usagef("unknown command %q%s; see \"%s -help\"", name, didYouMean(suggestCommands(c, name)), c.CommandPath())
}

// addHelp adds cobra's help command, and makes it fail for an unknown command.
func addHelp(root *cobra.Command) {
	root.SetHelpCommandGroupID(otherCommands)
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"})
	help.Use = "help [COMMAND]..."
	help.Example = "  hearsay help agent\n  hearsay help state set"
	help.Args = func(_ *cobra.Command, names []string) error {
		described, unknown, _ := root.Find(names)
		if len(unknown) > 0 {
			return unknownCommand(described, unknown[0])
		}
		return nil
	}
}

// didYouMean returns the part of an error message that suggests words.
func didYouMean(words []string) string {
	if len(words) == 0 {
		return ""
	}
	return ", did you mean " + strings.Join(words, " or ") + "?"
}

// checkOperands makes a command and its subcommands check their operands against
// the names in Use. An operand in brackets is optional. The last operand can be
// repeated if its name ends in "...".
func checkOperands(c *cobra.Command) {
	for _, subcommand := range c.Commands() {
		checkOperands(subcommand)
	}
	if c.Args != nil {
		return
	}
	names := strings.Fields(c.Use)[1:]
	required := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return strings.HasPrefix(name, "[") })
	c.Args = func(c *cobra.Command, args []string) error {
		switch {
		case len(args) > len(names) && !strings.HasSuffix(c.Use, "..."):
			return cli.Usagef("unexpected argument %q; see \"%s -help\"", args[len(names)], c.CommandPath())
		case len(args) < len(required):
			return cli.Usagef("%s is missing; see \"%s -help\"", required[len(args)], c.CommandPath())
		}
		return nil
	}
}
