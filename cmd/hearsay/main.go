package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/agent/proc"
	"github.com/hearsay-gossip/hearsay/internal/agent/supervisor"
	"github.com/hearsay-gossip/hearsay/internal/agent/wording"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
)

// The exit codes.
const (
	exitDone    = 0
	exitFailure = daemon.ExitFailure
	exitUsage   = cli.ExitUsage
	// exitNotConverged: a member does not answer, or has another view.
	exitNotConverged = 4
	// exitNotJoined: the node is in no cluster.
	exitNotJoined = 5
)

// errLogged marks an error that a command has printed itself.
var errLogged = errors.New("logged")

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
	cancelDelay := daemon.AllowSecondSignal(ctx, release)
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
		stderr = daemon.Impatient{Writer: stderr}
	}
	if !errors.Is(err, errLogged) && !errors.Is(err, daemon.ErrLogged) {
		fmt.Fprintf(terminal.Escaped(stderr), "%s: %s\n", command.CommandPath(), wording.WithoutPrefixes(err.Error()))
	}
	return exitCodeOf(err)
}

// exitCodeOf returns the exit code of a command that has failed.
func exitCodeOf(err error) int {
	if failure, ok := errors.AsType[*cli.CodeError](err); ok {
		return failure.Code
	}
	return daemon.ExitCode(err)
}
