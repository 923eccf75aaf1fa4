package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/agent/adminaddr"
)

// adminVariable is the environment variable with the default of -admin.
const adminVariable = adminaddr.Variable

// defaultTimeout is the default of -timeout. A crash is detected in less time, so that
// the commands can name the crashed member.
const defaultTimeout = 10 * time.Second

const adminHelp = "`address` of the node's admin API: unix:///path/to/socket or tcp://127.0.0.1:port (default $" +
	adminVariable + ", or else the local agent's socket)"

// nodeFlags are the flags of a command that uses the admin API of a running node.
type nodeFlags struct {
	host    host
	address string
	timeout time.Duration
}

func (f *nodeFlags) register(flags *pflag.FlagSet) {
	flags.StringVar(&f.address, "admin", "", adminHelp)
	cli.DurationVar(flags, &f.timeout, "timeout", defaultTimeout, "maximum `time` to wait for the command to complete")
}

// connect returns a client of the node. The caller closes it.
func (f *nodeFlags) connect() (*admin.Client, error) {
	if f.timeout <= 0 {
		return nil, cli.Usagef("-timeout %v: give a positive duration", f.timeout)
	}
	var err error
	if f.address, err = adminaddr.Find(f.address); err != nil {
		return nil, err
	}
	return f.host.newClient(f.address)
}

func (h host) newClient(address string) (*admin.Client, error) {
	client, err := admin.NewClient(address)
	if err != nil {
		return nil, cli.Usagef("%s: %v", adminaddr.Source(address), err)
	}
	client.Dial = h.Dial
	return client, nil
}

// nodeCommand adds to a command the flags and the client for the admin API of a running
// node. ctx ends after -timeout.
func nodeCommand(h host, c *cobra.Command, run func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error) *cobra.Command {
	f := nodeFlags{host: h}
	f.register(c.Flags())
	c.RunE = func(c *cobra.Command, operands []string) error {
		node, err := f.connect()
		if err != nil {
			return err
		}
		defer node.Close()
		ctx, cancel := context.WithTimeoutCause(c.Context(), f.timeout, fmt.Errorf("not completed within %v", f.timeout))
		defer cancel()
		return withRemedy(f.address, run(ctx, node, c.OutOrStdout(), operands))
	}
	return c
}

// withRemedy adds the remedy or the exit code to an error of a client.
func withRemedy(address string, err error) error {
	switch {
	case isRefusedWith(err, admin.CodeNotFound):
		return fmt.Errorf("the node runs an earlier version of hearsay, without this command: upgrade it, or use hearsay status\n%w", err)
	case isNotYet(err):
		return cli.WithCode(exitNotJoined, err.Error())
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w\nonly the user of the node's process may connect: run this command as that user, or as a user in the agent's -admin-group", err)
	case errors.Is(err, admin.ErrUnreachable):
		return notRunning(address, err)
	}
	return err
}

func isRefusedWith(err error, code admin.Code) bool {
	refusal, isRefused := errors.AsType[*admin.Error](err)
	return isRefused && refusal.Code == code
}

// notRunning adds to the error for an address that no process serves where else the node may be.
func notRunning(address string, err error) error {
	start := "hearsay agent"
	usual, _ := adminaddr.Find("")
	if address != usual {
		start += " -admin " + address
	} else if os.Getenv(adminVariable) == "" {
		others := adminaddr.Others()
		err = withAddresses(err, "a Go service on this host", others)
		err = withAddresses(err, "a node of another user", adminaddr.OfOtherUsers())
		if len(others) > 0 { // advice to start a node would mislead
			return fmt.Errorf("no agent is running at the usual address, but this host has other admin sockets\n%w", err)
		}
	}
	return fmt.Errorf("no agent is running here: start it with \"%s\", or start your Go service; %s; or give its address with -admin\n%w",
		start, hiddenAgentRemedy(runtime.GOOS, os.Getuid()), err)
}

// hiddenAgentRemedy says how a user reaches an agent that runs, but not at that user's default address.
func hiddenAgentRemedy(system string, user int) string {
	switch {
	case system == "windows":
		return "if another user runs it, run the command as that user; for an agent of 0.6, give -admin tcp://127.0.0.1:7946"
	case user == 0:
		return "if systemd runs it, give its unit RuntimeDirectory=hearsay"
	}
	return "if another user runs it, use sudo"
}

// withAddresses adds a line with addresses to an error, if there are any.
func withAddresses(err error, of string, addresses []string) error {
	if len(addresses) == 0 {
		return err
	}
	return fmt.Errorf("%w\nfor %s, try -admin %s", err, of, strings.Join(addresses, " or -admin "))
}

// awaitAllMembers waits until all members have received a change, and prints
// the result.
func awaitAllMembers(ctx context.Context, node *admin.Client, stdout io.Writer, change string) error {
	converged, isPartial, err := node.WaitConvergedApartFromQuarantines(ctx)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) && err != nil {
		// The node has waited for other members. Its socket is at fault only if it gives no status either.
		later := context.WithoutCancel(ctx)
		asking, cancel := context.WithTimeout(later, time.Second)
		defer cancel()
		if status, failed := node.Status(asking); failed == nil {
			return fmt.Errorf("%s, but not all members have confirmed it: %w%s", change, context.Cause(ctx),
				cmp.Or(findingLines(explain(later, node, status)), "\nno member reports a problem; give a longer -timeout"))
		}
	}
	if err != nil {
		return fmt.Errorf("%s, but not all members have confirmed it: %w\nhearsay doctor names the cause", change, err)
	}
	_, err = fmt.Fprintf(stdout, "%s; confirmed by %s%s\n", change, allMembers(converged.Members), quarantineNote(isPartial))
	return err
}
