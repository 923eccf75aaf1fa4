package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
)

// Flags have one dash in all texts, as in the other commands of this project. cobra
// reads and writes two dashes. The functions in this file convert between the forms,
// so that both are valid.

const (
	// helpWidth is the width of the help in characters.
	helpWidth = 100
	// flagColumn is the index of a flag's name in its line of the help.
	flagColumn = 6
)

// useOneDash makes the help and the errors of all commands show one dash.
func useOneDash(root *cobra.Command) {
	root.SetUsageFunc(printUsage)
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		suggestion := ""
		if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
			suggestion = didYouMean(suggestFlags(c, unknown.GetSpecifiedName()))
		}
		return cli.Usagef("%s%s; see \"%s -help\"", flagProblem(err), suggestion, c.CommandPath())
	})
}

// flagProblem describes an invalid flag, without the names of the Go functions that parsed it.
func flagProblem(err error) string {
	text := err.Error()
	if invalid, ok := errors.AsType[*strconv.NumError](err); ok {
		advice := "give a whole number"
		switch {
		case errors.Is(invalid, strconv.ErrRange):
			advice = "the number is out of range"
		case invalid.Func == "ParseBool":
			advice = "give true or false"
		case invalid.Func == "ParseFloat":
			advice = "give a number"
		case invalid.Func == "ParseUint":
			advice = "give a non-negative whole number"
		}
		text = strings.Replace(text, invalid.Error(), advice, 1)
	}
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		return "unknown flag: -" + unknown.GetSpecifiedName()
	}
	return strings.ReplaceAll(text, "--", "-")
}

// printUsage prints the help of a command after its description. cobra's own function
// prints two dashes. A template for it would add 4 MB to the program.
func printUsage(c *cobra.Command) error {
	w := c.OutOrStderr()
	fmt.Fprintf(w, "Usage:\n  %s\n", c.UseLine())
	if c.HasExample() {
		fmt.Fprintf(w, "\nExamples:\n%s\n", c.Example)
	}
	groups := c.Groups()
	if len(groups) == 0 && c.HasAvailableSubCommands() {
		groups = []*cobra.Group{{Title: "Commands:"}}
	}
	for _, group := range groups {
		fmt.Fprintf(w, "\n%s\n", group.Title)
		for _, subcommand := range c.Commands() {
			if subcommand.GroupID == group.ID && !subcommand.Hidden {
				fmt.Fprintf(w, "  %-*s %s\n", subcommand.NamePadding(), subcommand.Name(), subcommand.Short)
			}
		}
	}
	_, err := fmt.Fprintf(w, "\nFlags:\n%s\n", flagUsages(c.LocalFlags()))
	return err
}

// flagUsages describes flags for the help. It removes the first dash of each flag, and one
// space of the lines between, so that they stay aligned.
func flagUsages(flags *pflag.FlagSet) string {
	var text strings.Builder
	for line := range strings.Lines(flags.FlagUsagesWrapped(helpWidth)) {
		name := strings.Index(line, "--")
		if name != flagColumn {
			name = 0
		}
		text.WriteString(line[:name] + line[name+1:])
	}
	return strings.TrimRight(text.String(), "\n")
}

// similarFlags returns the flags of a command whose names resemble an unknown one.
func similarFlags(c *cobra.Command, name string) []string {
	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	names = similar(name, names)
	for i := range names {
		names[i] = "-" + names[i]
	}
	return names
}

// similar returns the names that resemble an unknown one.
func similar(unknown string, names []string) []string {
	parent := &cobra.Command{SuggestionsMinimumDistance: 2} // only commands can search for similar names
	for _, name := range names {
		parent.AddCommand(&cobra.Command{Use: name, Run: func(*cobra.Command, []string) {}})
	}
	return parent.SuggestionsFor(unknown)
}

// withTwoDashes returns a command line in which all flags have two dashes. A negative number is an operand, so it
// moves behind "--", with the operands that follow it.
func withTwoDashes(root *cobra.Command, args []string) []string {
	args = slices.Clone(args)
	command, _, _ := root.Find(args) // root, if the command is unknown
	var moved []string
	i := 0
	for ; i < len(args) && args[i] != "--"; i++ {
		arg := args[i]
		if isNegativeNumber(arg) || isOperand(arg) && len(moved) > 0 {
			moved = append(moved, arg)
			args = slices.Delete(args, i, i+1)
			i--
			continue
		}
		if isOperand(arg) {
			continue
		}
		name, hasTwoDashes := strings.CutPrefix(arg[1:], "-")
		name, _, hasValue := strings.Cut(name, "=")
		if !hasTwoDashes && len(name) > 1 {
			args[i] = "-" + arg
		}
		if !hasValue && needsValue(command.Flags().Lookup(name)) {
			i++ // the value of the flag
		}
	}
	if moved == nil || i > len(args) { // the last flag lacks its value, and must not take "--" for it
		return args
	}
	return slices.Concat(args[:i], []string{"--"}, moved, args[min(i+1, len(args)):])
}

func isOperand(arg string) bool { return arg == "-" || !strings.HasPrefix(arg, "-") }

func isNegativeNumber(arg string) bool {
	return len(arg) > 1 && arg[0] == '-' && '0' <= arg[1] && arg[1] <= '9'
}

func needsValue(f *pflag.Flag) bool { return f != nil && f.NoOptDefVal == "" }

// setArgs sets the command line of root. A shell completes a command line with a hidden
// command, whose operands are the words of this line.
func setArgs(root *cobra.Command, args []string) {
	if len(args) == 0 || !strings.HasPrefix(args[0], cobra.ShellCompRequestCmd) {
		root.SetArgs(withTwoDashes(root, args))
		return
	}
	if !strings.HasPrefix(args[len(args)-1], "--") {
		root.SetOut(oneDash{root.OutOrStdout()})
	}
	root.SetArgs(append(args[:1:1], withTwoDashes(root, args[1:])...))
}

// oneDash is a writer for completions, one in each call. It removes the first of two
// dashes.
type oneDash struct{ io.Writer }

// Write writes one completion.
func (w oneDash) Write(line []byte) (int, error) {
	if !bytes.HasPrefix(line, []byte("--")) {
		return w.Writer.Write(line)
	}
	n, err := w.Writer.Write(line[1:])
	return n + 1, err
}
