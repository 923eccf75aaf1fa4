package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/quorum"
)

func quorumCommand(h host) *cobra.Command {
	return newParent(&cobra.Command{
		Use:   "quorum COMMAND",
		Short: "Inspect and repair the quorum that grants locks and shards",
		Long: `Inspects and repairs the quorum, whose voters decide who holds locks and shards. The commands
work with an agent that takes part in the quorum, and with a Go program that calls quorum.Start
and serves the admin API. They also work while the node's view is pending or stale.`,
		Example: "  hearsay quorum status",
	}, quorumStatusCommand(h), quorumFreeCommand(h), quorumRemoveCommand(h), quorumRecoverCommand(h))
}

// quorumStatus is the answer of /v1/quorum/status.
type quorumStatus struct {
	quorum.Status
	Locks []heldLock `json:"locks"`
}

// heldLock is a lock in that answer.
type heldLock struct {
	quorum.Lock
	locks.Expiry
}

// expiryColumns returns the columns LEFT and STATUS.
func (l heldLock) expiryColumns() string {
	left := time.Duration(l.SecondsLeft * float64(time.Second))
	return left.Round(time.Second).String() + "\t" + choose(l.IsStranded, "stranded", "held")
}

func quorumStatusCommand(h host) *cobra.Command {
	var asJSON bool
	c := nodeCommand(h, &cobra.Command{
		Use:   "status",
		Short: "Show the quorum's voters, locks and problems",
		Long: `Shows the state of the quorum, its leader and voters, the holders of locks, and any problems with
their remedies. Without a leader, it shows what this node knows.

LEFT is the time after which a lock passes on unless it is renewed. A lock is stranded if its holder
no longer renews it; see "hearsay quorum free".

The exit code is 4 if the quorum grants no locks, or if there is a finding. A stranded lock does
not count as one.`,
		Example: "  hearsay quorum status\n  hearsay quorum status -json",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, _ []string) error {
		text, err := node.QuorumStatus(ctx)
		if err != nil {
			return err
		}
		var status quorumStatus
		if err := json.Unmarshal(text, &status); err != nil {
			return fmt.Errorf("the node has sent an invalid status: %w", err)
		}
		if asJSON {
			err = printJSON(stdout, text)
		} else {
			err = status.print(stdout)
		}
		if err != nil {
			return err
		}
		return status.verdict()
	})
	c.Flags().BoolVar(&asJSON, "json", false, "print the response of /v1/quorum/status")
	return c
}

func (s quorumStatus) print(w io.Writer) error {
	table := terminal.NewTable(w, "state\t"+cli.Word(string(s.State)))
	fmt.Fprintf(table, "group\t%s\nleader\t%s\ncandidates\t%d\n", cli.Word(s.Group), cli.Word(s.Leader), s.Candidates)
	if s.Leader != "" {
		fmt.Fprintf(table, "sessions\t%d\n", s.Sessions)
	}
	if s.Recoveries > 0 {
		fmt.Fprintf(table, "recoveries\t%d\n", s.Recoveries)
	}
	if len(s.Voters) > 0 {
		fmt.Fprintln(table, "\nVOTER\tZONE\tSTORAGE\tSTATUS")
	}
	for _, v := range s.Voters {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", cli.Word(v.Member), cli.Word(v.Zone), choose(v.Persistent, "persistent", "ephemeral"), choose(v.Present, "present", "missing"))
	}
	if len(s.Locks) > 0 {
		fmt.Fprintln(table, "\nLOCK\tHOLDER\tTOKEN\tLEFT\tSTATUS")
	}
	for _, l := range s.Locks {
		fmt.Fprintf(table, "%s\t%s\t%d\t%s\n", cli.Word(l.Name), cli.Word(l.Member), l.Token, l.expiryColumns())
	}
	for _, l := range s.Locks {
		if l.IsStranded {
			fmt.Fprintf(table, "\nonly if you have made sure that the holder of %s has stopped, run: hearsay quorum free %d\n", cli.Word(l.Name), l.Token)
		}
	}
	return table.Flush()
}

// verdict returns nil if the group works and has no problem.
func (s quorumStatus) verdict() error {
	switch {
	case s.State != quorum.StateReady:
		return cli.WithCode(exitNotConverged, "the quorum grants no locks"+findingLines(s.Findings))
	case len(s.Findings) > 0:
		return cli.WithCode(exitNotConverged, "the quorum works, but needs attention"+findingLines(s.Findings))
	}
	return nil
}

func quorumFreeCommand(h host) *cobra.Command {
	return nodeCommand(h, &cobra.Command{
		Use:   "free TOKEN",
		Short: "Free a lock whose holder has stopped",
		Long: `Frees the lock with the fencing token TOKEN before its TTL is over. "hearsay quorum status" shows
the token. Run it on any member of the quorum, and only when the holder has stopped. A holder that
is cut off or paused keeps working beside the next one, until its lease ends or it is back.

It fails while the holder renews the lock, and for 10 probe intervals (10 s by default) after that
or after an election.`,
		Example: "  hearsay quorum free 1798421642184",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		token, err := strconv.ParseUint(operands[0], 10, 64)
		if err != nil || token == 0 {
			return cli.Usagef("TOKEN %.64q: give the number in the column TOKEN of: hearsay quorum status", operands[0])
		}
		name, err := node.FreeLock(ctx, token)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(stdout, "freed the lock %s\n", cli.Word(name))
		return err
	})
}

func quorumRemoveCommand(h host) *cobra.Command {
	return nodeCommand(h, &cobra.Command{
		Use:   "remove MEMBER",
		Short: "Take the vote from a member that has stopped for good",
		Long: `Tells the quorum that a stopped voter will not return. This is only needed to shrink a quorum
below three candidates, which leaves a single voter. Otherwise the group replaces voters by itself.

It fails if the member is running or has no vote, or if the quorum has no leader.`,
		Example: "  hearsay quorum remove n3",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		if err := node.RemoveVoter(ctx, operands[0]); err != nil {
			return err
		}
		_, err := fmt.Fprintf(stdout, "%s no longer votes\n", cli.Word(operands[0]))
		return err
	})
}

func quorumRecoverCommand(h host) *cobra.Command {
	return nodeCommand(h, &cobra.Command{
		Use:   "recover",
		Short: "Replace a quorum that has lost most of its voters for good",
		Long: `Founds a new quorum on this node, to which all other members move. Run it on one candidate, and
only when all unreachable candidates are stopped. If they are cut off, each lock gets a second
holder until the network heals.

With the default probe_interval, the new quorum grants locks after 10 s, with greater tokens. The
command does not wait for that. It fails while a leader is reachable or could still be elected.`,
		Example: "  hearsay quorum recover",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, _ []string) error {
		if err := node.RecoverQuorum(ctx); err != nil {
			return err
		}
		_, err := fmt.Fprintln(stdout, "founded a new group, which grants locks after 10 s with the default probe_interval; "+
			"to see it, run: hearsay quorum status")
		return err
	})
}
