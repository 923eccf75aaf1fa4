package main

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/test/compat"
)

// TestReleasedCommands fails if a released command line is no longer valid, or if a script
// can misunderstand an exit code.
func TestReleasedCommands(t *testing.T) {
	names := compat.Names{
		"variable " + adminVariable:               "the address of the admin API",
		"exit code of success":                    strconv.Itoa(exitDone),
		"exit code of a failure":                  strconv.Itoa(exitFailure),
		"exit code of an invalid command line":    strconv.Itoa(exitUsage),
		"exit code of a node that was superseded": strconv.Itoa(daemon.ExitSuperseded),
		"exit code of an invalid configuration":   strconv.Itoa(daemon.ExitConfig),
		"exit code of members that differ":        strconv.Itoa(exitNotConverged),
		"exit code of a node that has not joined": strconv.Itoa(exitNotJoined),
		"exit code of a lock that is held":        strconv.Itoa(exitLockHeld),
		"exit code of a lock that was lost":       strconv.Itoa(exitLockLost),
		"exit code of a program that cannot run":  strconv.Itoa(exitNotExecutable),
		"exit code of a program that is missing":  strconv.Itoa(exitNoProgram),
	}
	visit(newRoot(), func(c *cobra.Command) {
		addOperands(names, c)
		for _, alias := range c.Aliases {
			names[strings.TrimSuffix(c.CommandPath(), c.Name())+alias] = "alias"
		}
		c.InitDefaultHelpFlag()
		c.Flags().VisitAll(func(f *pflag.Flag) {
			names[c.CommandPath()+" -"+f.Name] = describeFlag(f)
			if f.Shorthand != "" {
				names[c.CommandPath()+" -"+f.Shorthand] = "short for -" + f.Name
			}
		})
	})
	compat.Check(t, names)
}

// addOperands adds a command with the numbers of operands that it needs and accepts.
func addOperands(names compat.Names, c *cobra.Command) {
	needed, accepted := 0, 0.0
	for _, operand := range strings.Fields(c.Use)[1:] {
		accepted++
		if !strings.HasPrefix(operand, "[") {
			needed++
		}
	}
	if strings.HasSuffix(c.Use, "...") {
		accepted = math.Inf(1)
	}
	names[c.CommandPath()] = fmt.Sprintf("needs operands, at most %d", needed)
	names[c.CommandPath()+" OPERAND..."] = fmt.Sprintf("accepts operands, at least %v", accepted)
}

// describeFlag returns the kind of a flag and its default. The default of a number or a
// duration can improve. Scripts depend on the others, such as the format of an output.
func describeFlag(f *pflag.Flag) string {
	kind := f.Value.Type()
	switch {
	case f.NoOptDefVal != "":
		return "without value, default " + strconv.Quote(f.DefValue)
	case kind == "duration":
		return "duration"
	case strings.HasPrefix(kind, "int"), strings.HasPrefix(kind, "uint"), strings.HasPrefix(kind, "float"):
		return "number"
	}
	return "value, default " + strconv.Quote(strings.Trim(f.DefValue, "[]"))
}
