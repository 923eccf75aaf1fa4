package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/internal/agent"
	"github.com/hearsay-gossip/hearsay/internal/basics/release"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
)

func agentCommand(h host) *cobra.Command {
	var a agentFlags
	c := &cobra.Command{
		Use:   "agent",
		Short: "Run a node as a standalone process",
		Long: `Runs a cluster member in its own process, for services that do not embed the Go library.

By default, the node ID is the host name and only nodes on this host can join. To accept other
hosts on port 7946, create a key file with "hearsay keygen -file FILE", copy it to every node
and pass it with -key. Alternatively, -insecure accepts other hosts without encryption.
Where UDP is blocked, use -set transport=tcp with certificates from "hearsay cert".

With -data-dir, the agent remembers its peers and any changes made at run time across restarts.

A -health-check makes the services that it names unhealthy until it has passed, and whenever it
fails. A check that names no service does that to the whole member.

With -kv, the agent replicates cluster state for "hearsay kv" and the admin API, and becomes
ready once it has loaded the state from its peers. Add -data-dir so that the state survives a
shutdown of the whole cluster.

With -expect and -data-dir, the agent takes part in the quorum, which decides who holds a shard or
a lock of "hearsay lock". Give the same number on all agents that may vote.

SIGHUP or "hearsay reload" reloads the services, labels, roles, health checks and the handlers of
events, keys and messages. Key and certificate files are reloaded automatically when they change.

The agent logs to standard error. On SIGINT, SIGTERM or "hearsay leave", it drains, hands over
its shards and cluster state, leaves the cluster and exits. A second signal terminates it
immediately, unless it arrives within a second of the first.

Exit codes:
  0   The node left the cluster
  1   Startup or runtime failure, unconfirmed leave, or possible loss of writes
  2   Invalid command line, or the agent crashed
  3   Another process uses the node ID; do not restart the agent
  78  Invalid configuration; correct it before restarting the agent

The exit code is the same whether the agent is stopped by "hearsay leave" or by SIGTERM.`,
		Example: `  hearsay agent
  hearsay agent -join seed-1.example.com -key /etc/hearsay/keys
  hearsay agent -config node.yaml -kv -data-dir /var/lib/hearsay
  hearsay agent -config node.yaml -expect 3 -data-dir /var/lib/hearsay
  hearsay agent -set services=web=8080 -health-check nginx@web=http://127.0.0.1:8080/health
  hearsay agent -config node.yaml -check -strict
  hearsay agent -config node.yaml -metrics :9746 -web 127.0.0.1:9747`,
		RunE: func(c *cobra.Command, _ []string) error { return a.run(c, h) },
	}
	a.register(c.Flags())
	return c
}

// run runs or checks the agent.
func (a *agentFlags) run(c *cobra.Command, h host) error {
	if err := a.check(); err != nil {
		return err
	}
	a.addCheckedSettings(c.Flags())
	a.Host, a.Environ, a.Command = h.Host, os.Environ(), c.CommandPath()
	a.Log = terminal.Escaped(c.ErrOrStderr()) // the log has texts of other members
	a.Version, a.Commit = release.Build()
	if !a.checkOptions.IsOn {
		return agent.Run(c.Context(), a.Options)
	}
	return agent.Check(c.Context(), a.Options, a.checkOptions, c.OutOrStdout())
}
