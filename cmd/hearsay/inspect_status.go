package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
)

func statusCommand(h host) *cobra.Command {
	var asJSON, metrics bool
	c := nodeCommand(h, &cobra.Command{
		Use:   "status",
		Short: "Show a node's status and its view of the cluster",
		Long: `Shows whether a node has joined, its addresses, the members it sees, and any problems it has
detected, each with a remedy. It also lists the periodic jobs of the cluster, for which it asks
other members. To check all members, use "hearsay doctor".`,
		Example: "  hearsay status",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, _ []string) error {
		if metrics {
			text, err := node.Metrics(ctx)
			if err == nil {
				_, err = io.WriteString(stdout, printableMetrics(text))
			}
			return err
		}
		status, err := node.Status(ctx)
		if err != nil {
			return err
		}
		if asJSON {
			text, err := jobsOf(ctx, node, status).addTo(status.Text)
			if err == nil {
				_, err = fmt.Fprintf(terminal.Escaped(stdout), "%s\n", text)
			}
			return err
		}
		checks, _ := node.Checks(ctx) // the status is worth printing without them
		jobs := jobsOf(ctx, node, status)
		return printStatus(stdout, status, time.Now(), jobs, checks...)
	})
	c.Flags().BoolVar(&asJSON, "json", false, "print the full status as JSON, including all counters (see package status)")
	c.Flags().BoolVar(&metrics, "metrics", false, "print metrics in the Prometheus text format")
	return c
}

// cutOffStatus describes a node with the finding cut_off that is not isolated yet.
const cutOffStatus = "cut off: no other member answers"

// maxSuspectRows is the number of suspects whose accusers status prints.
const maxSuspectRows = 8

// printStatus prints the status for people, one property per line.
func printStatus(w io.Writer, s *admin.Status, now time.Time, jobs jobList, checks ...admin.Check) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	row := func(name, format string, args ...any) {
		fmt.Fprintf(table, "%s\t%s\n", name, fmt.Sprintf(format, args...))
	}
	node := cli.Word(s.Node.ID) + " of cluster " + cli.Word(s.Node.Cluster)
	if s.Node.Generation != 0 { // a node starts its generation when it joins
		node += ", generation " + s.Node.Generation.String()
	}
	row("node", "%s", node)
	self, _ := s.View.Get(s.Node.ID)
	findings := s.Findings
	switch {
	case !s.Node.Isolated && hasKind(findings, diagnosis.CutOff):
		row("status", cutOffStatus)
	case self.Status == hearsay.StatusDead && s.Node.Unreachable == nil:
		row("status", "declared dead after a silence; it returns by itself")
	default:
		row("status", "%s", nodeStatus(&s.Node))
	}
	if s.View.Freshness != hearsay.FreshnessCurrent {
		row("freshness", "%s", freshnessText(s.View.Freshness))
	}
	for _, p := range diagnosis.Problems(findings) {
		heading, lines := p.Lines()
		row("problem", "%s", heading)
		for _, line := range lines {
			row("", "%s", line)
		}
	}
	var bound []string
	for _, network := range slices.Sorted(maps.Keys(s.Node.Addresses)) {
		bound = append(bound, cli.Word(network)+"/"+s.Node.Addresses[network].String())
	}
	row("bound to", "%s", strings.Join(bound, " "))
	if self.ID != "" {
		row("health", "%v%s", self.Health, ailingServices(self))
	}
	for _, c := range checks {
		row("check", "%s is %s", cli.Word(c.Name), strings.TrimSuffix(cli.Word(c.State)+": "+terminal.Printable(c.Output), ": "))
	}
	for _, key := range s.Keys {
		if key.NodeID == "" || key.NodeID == s.Node.ID {
			row("key", "%s/%s %s%s", cli.Word(key.Network), cli.Word(key.Fingerprint), cli.Word(string(key.Use)), validity(key))
		}
	}
	if s.View.ObservedAt.IsZero() {
		row("view", "none yet")
	} else {
		row("members", "%s", countByStatus(s.View))
		row("view", "%016x, version %d, unchanged for %v", s.View.Hash, s.View.Version, max(0, now.Sub(s.View.ObservedAt)).Truncate(time.Second))
	}
	if s.Agreement != nil && s.Agreement.Members > 0 && !hasKind(findings, diagnosis.CutOff) {
		row("agreement", "%s", agreementText(*s.Agreement))
	}
	if calls := callCountersOf(s); calls != (callCounters{}) {
		row("calls", "%d made, %d failed, %d open; %d handled, %d running", calls.Started, calls.Failed, calls.Open, calls.Handled, calls.Running)
	}
	if gauges := clusterStateOf(s); gauges != nil {
		row("state", "%s", clusterStateText(gauges))
	}
	for _, line := range jobs.lines(s, now) {
		row("job", "%s", line)
	}
	suspects := slices.DeleteFunc(slices.Collect(s.View.Members()), func(m hearsay.Member) bool { return len(m.Accusers) == 0 })
	for _, m := range suspects[:min(len(suspects), maxSuspectRows)] {
		row("suspect", "%s, suspected by %s", cli.Word(m.ID), words(m.Accusers))
	}
	if len(suspects) > maxSuspectRows {
		row("suspect", "and %d more: hearsay members -status suspect", len(suspects)-maxSuspectRows)
	}
	for _, q := range s.View.Quarantines {
		row("quarantine", "%s until %s", cli.Word(q.String()), q.Until.Format(time.RFC3339))
	}
	return table.Flush()
}

// callCounters are the counters of calls in a status.
type callCounters struct {
	Started uint64 `json:"calls_started"`
	Failed  uint64 `json:"calls_failed"`
	Handled uint64 `json:"calls_handled"`
	Open    int    `json:"open_calls"`
	Running int    `json:"running_handlers"`
}

func callCountersOf(s *admin.Status) callCounters {
	var stats struct{ Membership callCounters }
	_ = json.Unmarshal(s.Stats, &stats) // invalid counters are none
	return stats.Membership
}

// clusterStateOf returns the gauges of package clusterstate, or nil if the node has no store.
func clusterStateOf(s *admin.Status) map[string]float64 { return gaugesOf(s, "clusterstate") }

// gaugesOf returns the gauges of a library, or nil if the node does not use it.
func gaugesOf(s *admin.Status, library string) map[string]float64 {
	var stats struct{ Libraries map[string]hearsay.Report }
	_ = json.Unmarshal(s.Stats, &stats) // invalid gauges are none
	return stats.Libraries[library].Gauges
}

func clusterStateText(gauges map[string]float64) string {
	return fmt.Sprintf("cluster state %s; entries: %.0f, memory: %.1f of %.1f MiB", choose(gauges["loaded"] == 0, "not loaded yet", "loaded"),
		gauges["entries"], gauges["memory_bytes"]/(1<<20), gauges["memory_limit_bytes"]/(1<<20))
}

// nodeStatus describes whether the node takes part in its cluster.
func nodeStatus(n *admin.Identity) string {
	switch {
	case n.Ended != "":
		return "ended: " + n.Ended
	case n.Isolated:
		return "isolated: no other member answers"
	case !n.Joined && n.SeedError != "":
		return "joining: " + strings.ReplaceAll(n.SeedError, "\n", "; ")
	case n.Unreachable != nil:
		return "unreachable: other members show this node as dead"
	case !n.Joined:
		return "joining: no seed has answered yet"
	case n.Observer:
		return "observer"
	}
	return "joined"
}

func countByStatus(v *hearsay.View) string {
	counts := make(map[hearsay.Status]int)
	for _, m := range knownMembers(v) {
		counts[m.Status]++
	}
	parts := []string{}
	for _, status := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d %v", counts[status], status))
	}
	return strings.Join(parts, ", ")
}
