// Command hearsay runs and operates nodes, creates keys and certificates, and
// runs the simulator.
//
//	hearsay COMMAND [operands and flags]
//
// "hearsay -help" lists the commands, and "hearsay help COMMAND" describes one.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent"
	"github.com/hearsay-gossip/hearsay/internal/agent/proc"
	"github.com/hearsay-gossip/hearsay/internal/agent/supervisor"
	"github.com/hearsay-gossip/hearsay/internal/agent/wording"
	"github.com/hearsay-gossip/hearsay/internal/system/logqueue"
)

// The exit codes.
const (
	exitDone    = 0
	exitFailure = 1
	exitUsage   = 2 // invalid command line. Go also uses it after a panic
	// exitSuperseded: another process uses the agent's node ID.
	exitSuperseded = 3
	// exitNotConverged: a member does not answer, or has another view.
	exitNotConverged = 4
	// exitNotJoined: the node is in no cluster.
	exitNotJoined = 5
	// exitConfig: the configuration of the agent is invalid. It is EX_CONFIG of sysexits.h, which
	// no crash of the process gives, so that a supervisor can tell both apart.
	exitConfig = 78
)

// secondSignalDelay is the time after the first signal in which further signals have
// no effect. Some supervisors, such as timeout(1), send the same signal twice.
const secondSignalDelay = time.Second

// errLogged marks an error that a command has printed itself.
var errLogged = errors.New("logged")

// codeError is an error with its own exit code.
type codeError struct {
	code int
	text string
}

func (e *codeError) Error() string { return e.text }

// usagef returns the error of an invalid command line.
func usagef(format string, args ...any) error {
	return &codeError{exitUsage, fmt.Sprintf(format, args...)}
}

// impatient is the standard error of an agent that has ended. The process must end even if nobody reads its log.
type impatient struct{ io.Writer }

func (w impatient) Write(text []byte) (int, error) {
	text = bytes.Clone(text)
	logqueue.Try(func() { _, _ = w.Writer.Write(text) })
	return len(text), nil
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == supervisor.Argument {
		os.Exit(supervise(os.Args[2:]))
	}
	proc.ReapOrphans()
	os.Exit(run(context.Background(), thisHost(), os.Args[1:], os.Stdout, os.Stderr))
}

// supervise is the second process of "hearsay lock".
func supervise(program []string) int {
	if err := supervisor.Main(program); err != nil {
		fmt.Fprintf(os.Stderr, "hearsay %s: %v\n", supervisor.Argument, err)
		return exitFailure
	}
	return exitDone
}

// run executes a command line and returns the exit code.
func run(ctx context.Context, h host, args []string, stdout, stderr io.Writer) int {
	ctx, release := h.catchInterrupts(ctx)
	defer release()
	// After the delay, another signal ends the process at once.
	cancelDelay := context.AfterFunc(ctx, func() { time.AfterFunc(secondSignalDelay, release) })
	defer cancelDelay()
	root := rootCommand(h)
	root.SetIn(h.stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	setArgs(root, args)
	command, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exitDone
	}
	if command.Name() == "agent" {
		stderr = impatient{stderr}
	}
	if !errors.Is(err, errLogged) && !errors.Is(err, agent.ErrLogged) {
		fmt.Fprintf(escaped{stderr}, "%s: %s\n", command.CommandPath(), wording.WithoutPrefixes(err.Error()))
	}
	return exitCodeOf(err)
}

// exitCodeOf returns the exit code of a command that has failed.
func exitCodeOf(err error) int {
	if failure, ok := errors.AsType[*codeError](err); ok {
		return failure.code
	}
	switch {
	case errors.Is(err, agent.ErrUsage):
		return exitUsage
	case errors.Is(err, agent.ErrConfig):
		return exitConfig
	case errors.Is(err, hearsay.ErrSuperseded), errors.Is(err, hearsay.ErrNodeIDInUse):
		return exitSuperseded
	}
	return exitFailure
}
