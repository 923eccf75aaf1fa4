package main

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
)

// Flags take one dash, as in the other commands of this project, or two. cobra reads only two, so withTwoDashes adds the second.

// flagError returns the error for an invalid flag.
func flagError(c *cobra.Command, err error) error {
	problem := flagProblem(err)
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		name := unknown.GetSpecifiedName()
		problem = "unknown flag: -" + name + didYouMean(suggestFlags(c, name))
	}
	return cli.Usagef("%s; see \"%s -help\"", problem, c.CommandPath())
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
	return strings.ReplaceAll(text, "--", "-") // as in the manual, and in all other errors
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
	root.SetArgs(append(args[:1:1], withTwoDashes(root, args[1:])...))
}
