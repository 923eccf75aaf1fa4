package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
)

// answersHelp is part of the help of commands that check the members.
const answersHelp = `

In scripts, prefer -config, which requires a fresh response from every live member. With -admin,
responses that the node received earlier also count, so a crash in the last few seconds can go
unnoticed. After -timeout, the command spends up to 4 more seconds diagnosing the cause.`

func membersCommand(h host) *cobra.Command {
	f := clusterFlags{host: h}
	var asJSON, isWide, withRoundTrips, isPlain bool
	var filter members.Filter
	c := &cobra.Command{
		Use:   "members",
		Short: "List the members and check that their views agree",
		Long: `Waits until all members have the same view, then lists them. Filters such as -role and -label
restrict the listing, but the summary and exit code always cover the whole cluster. A member may
hide those that it has quarantined. The summary then says so, and -json has apart_from_quarantines.

With -no-check, the command only lists what the node sees. It does not wait for other members, and
never exits with code 4.

A filtered listing is empty while the node's view is pending, and shows the last known good
members while the view is stale. Without a filter, or with a -status that excludes up, the
command shows the node's actual view.` + clusterHelp + answersHelp + `

Exit codes:
  0  All live members have the same view, and no known member is dead.
  1  Any other failure.
  2  Invalid command line.
  4  A member is dead, does not respond, or has a different view.
  5  The node at -admin is not in a cluster, or (with a filter) its view is still pending.

To require a minimum cluster size, use "hearsay wait -members N".`,
		Example: `  hearsay members
  hearsay members -no-check
  hearsay members -no-check -wide -role web -available
  hearsay members -rtt
  hearsay members -config node.yaml`,
		RunE: func(c *cobra.Command, _ []string) error {
			if withRoundTrips && f.file != "" {
				return cli.Usagef("-rtt shows what a running node has measured: give -admin instead of -config")
			}
			found, err := f.observe(c.Context(), filter, isPlain)
			if err == nil && withRoundTrips {
				found.RoundTrips, err = f.roundTrips(c.Context())
			}
			if err != nil {
				return err
			}
			if found.isLastGood {
				fmt.Fprintln(c.ErrOrStderr(), staleNote)
			}
			if asJSON {
				err = printJSON(c.OutOrStdout(), found)
			} else {
				found.isWide = isWide
				err = printMembers(c.OutOrStdout(), found)
			}
			return cmp.Or(err, found.withAlternatives(found.problem()))
		},
	}
	f.register(c.Flags())
	filterFlags(c.Flags(), &filter, members.Keys...)
	c.Flags().BoolVar(&isPlain, "no-check", false, "only list the members, and succeed even if some are dead or disagree; with -json, converged is always false")
	c.Flags().BoolVar(&isWide, "wide", false, "also show each member's roles, services, labels and application version")
	c.Flags().BoolVar(&withRoundTrips, "rtt", false, "also show the round-trip time from the node at -admin to each live member")
	c.Flags().BoolVar(&asJSON, "json", false, "print a JSON object: converged, agreement, findings, the whole view as in status.JSON, the selected members with their roles and labels, and with -rtt round_trips in nanoseconds")
	return c
}

// observation is the view of a cluster, and how far the members agree on it.
type observation struct {
	// Converged reports whether all live members have the same view. It is false on a
	// node that no member answers, which cannot know this.
	Converged bool `json:"converged"`
	// IsPartial qualifies Converged: some members hide others, which they have quarantined.
	IsPartial bool `json:"apart_from_quarantines,omitempty"`

	Agreement hearsay.Agreement `json:"agreement"`
	View      *hearsay.View     `json:"view"`
	Findings  []hearsay.Finding `json:"findings"`
	// RoundTrips has the known round trips by node ID. It is nil without -rtt.
	RoundTrips map[string]time.Duration `json:"round_trips,omitzero"`
	// Members are those members of the view that the filter selects, the live ones first.
	Members []members.Member `json:"members"`
	// isLastGood: the view is stale, and Members are from the last good one.
	isLastGood bool
	// isPlain: the members were not asked whether they agree, and their state is no problem.
	isPlain bool
	// isWide adds their metadata and services to the table.
	isWide bool
	// node is the source of the view.
	node admin.Identity
	// timeout is the time for which the command has waited for convergence.
	timeout time.Duration
}

// observe waits for convergence for up to -timeout, unless isPlain is true, and returns the view and the members
// that a filter selects. ctx ends with an interrupt.
func (c *clusterFlags) observe(ctx context.Context, filter members.Filter, isPlain bool) (observation, error) {
	if err := c.check(); err != nil {
		return observation{}, err
	}
	converging, cancel := context.WithTimeoutCause(ctx, c.timeout, fmt.Errorf("no answer within %v", c.timeout))
	defer cancel()
	node, err := c.connect(converging)
	if err != nil {
		return observation{}, err
	}
	defer node.Close()
	if !filter.IsDiagnostic() {
		waitWhilePending(converging, node)
	}
	var found observation
	if isPlain {
		found, err = c.listAt(ctx, node)
	} else {
		found, err = c.observeAt(ctx, converging, node)
	}
	if err != nil {
		return observation{}, err
	}
	querying, cancel := context.WithTimeoutCause(ctx, c.timeout, fmt.Errorf("no answer within %v", c.timeout))
	defer cancel()
	err = found.findMembers(querying, node, filter)
	return found, withRemedy(c.admin, err)
}

// waitWhilePending waits until a node knows its cluster or fails to answer, or ctx ends.
func waitWhilePending(ctx context.Context, node source) {
	for ctx.Err() == nil {
		if status, err := node.Status(ctx); err != nil || status.View.Freshness != hearsay.FreshnessPending {
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(waitInterval):
		}
	}
}

// findMembers sets the members that a filter selects.
func (o *observation) findMembers(ctx context.Context, node source, filter members.Filter) (err error) {
	view := o.View
	switch {
	case filter.IsDiagnostic():
	case view.Freshness == hearsay.FreshnessPending:
		return cli.WithCode(exitNotJoined, fmt.Sprintf("node %s does not know its cluster yet%s", cli.Word(o.node.ID), findingLines(o.Findings)))
	case view.Freshness == hearsay.FreshnessStale:
		o.isLastGood = true
		if client, isRemote := node.(*admin.Client); isRemote { // the JSON of a view lacks the last good one
			o.Members, err = client.FindMembers(ctx, filter)
			o.Members = append([]members.Member{}, o.Members...)
			return err
		}
		view = view.LastGood()
	}
	metadata, err := metadataAt(ctx, node)
	o.Members = selectMembers(view, metadata, filter)
	return err
}

// metadataAt returns a function that finds the metadata of a member, or nil. It asks a running node in a way that all
// releases understand.
func metadataAt(ctx context.Context, node source) (of func(id string) *hearsay.Metadata, err error) {
	if o, isObserver := node.(observer); isObserver {
		return func(id string) *hearsay.Metadata {
			metadata, _ := o.Metadata().Of(id)
			return metadata
		}, nil
	}
	list, err := node.(*admin.Client).Metadata(ctx)
	byID := make(map[string]*hearsay.Metadata, len(list))
	for _, m := range list {
		byID[m.ID] = &hearsay.Metadata{Roles: m.Roles, Labels: m.Labels, Version: m.Version}
	}
	return func(id string) *hearsay.Metadata { return byID[id] }, err
}

// selectMembers returns the members of a view that match a filter, the live ones first.
func selectMembers(view *hearsay.View, metadataOf func(id string) *hearsay.Metadata, filter members.Filter) []members.Member {
	selected := []members.Member{}
	for _, m := range knownMembers(view) {
		if described := members.Describe(m, metadataOf(m.ID)); filter.Match(described) {
			selected = append(selected, described)
		}
	}
	return selected
}

// observeAt is observe for a connected node. converging ends after -timeout.
func (c *clusterFlags) observeAt(ctx, converging context.Context, node source) (observation, error) {
	_, isPartial, unconverged := node.WaitConvergedApartFromQuarantines(converging)
	_, isRefused := errors.AsType[*admin.Error](unconverged)
	switch {
	case ctx.Err() != nil:
		return observation{}, context.Cause(ctx)
	case errors.Is(unconverged, hearsay.ErrClosed): // the status contains the reason
	case isRefused, errors.Is(unconverged, admin.ErrUnreachable):
		return observation{}, withRemedy(c.admin, unconverged)
	}
	querying, cancel := context.WithTimeoutCause(ctx, c.timeout, fmt.Errorf("no answer within %v", c.timeout))
	defer cancel()
	status, err := node.Status(querying)
	if err != nil {
		return observation{}, withRemedy(c.admin, err)
	}
	found := observation{
		Converged: unconverged == nil && !isCutOff(status), IsPartial: isPartial, View: status.View,
		node: status.Node, timeout: c.timeout, Findings: status.Findings,
	}
	if !found.Converged || hasKind(found.Findings, diagnosis.Returning) {
		found.Findings = explain(ctx, node, status)
	}
	if status.Agreement != nil {
		found.Agreement = *status.Agreement
	}
	return found, nil
}

// listAt returns what a connected node sees, without a question to other members.
func (c *clusterFlags) listAt(ctx context.Context, node source) (observation, error) {
	querying, cancel := context.WithTimeoutCause(ctx, c.timeout, fmt.Errorf("no answer within %v", c.timeout))
	defer cancel()
	status, err := node.Status(querying)
	if err != nil {
		return observation{}, withRemedy(c.admin, err)
	}
	found := observation{isPlain: true, View: status.View, node: status.Node, Findings: status.Findings}
	if status.Agreement != nil {
		found.Agreement = *status.Agreement
	}
	return found, nil
}

// roundTrips returns the round trips that the node at -admin knows, by node ID.
func (c *clusterFlags) roundTrips(ctx context.Context) (map[string]time.Duration, error) {
	client, err := c.host.newClient(c.admin)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeoutCause(ctx, c.timeout, fmt.Errorf("no answer within %v", c.timeout))
	defer cancel()
	list, err := client.RoundTrips(ctx)
	roundTrips := make(map[string]time.Duration)
	for _, r := range list {
		roundTrips[r.ID] = r.Time
	}
	return roundTrips, withRemedy(c.admin, err)
}

// problem returns nil if all members that have not left have the same view. Otherwise
// the error names the problem and the remedy, and has its exit code.
func (o *observation) problem() error {
	if !isInCluster(&o.node) {
		return cli.WithCode(exitNotJoined, fmt.Sprintf("node %s is not in a cluster (%s): check its log, seeds, keys and cluster name%s",
			cli.Word(o.node.ID), nodeStatus(&o.node), findingLines(o.Findings)))
	}
	isDead := slices.ContainsFunc(slices.Collect(o.View.Gone()), func(m hearsay.Member) bool { return m.Status == hearsay.StatusDead })
	var silent []string
	for _, f := range o.Findings {
		for _, id := range f.Nodes {
			if f.Kind == diagnosis.Dead || f.Kind == diagnosis.Suspect {
				silent = append(silent, cli.Word(id)+" ("+f.Kind+")")
			}
		}
	}
	switch {
	case o.isPlain, o.Converged && !isDead:
		return nil
	case len(silent) > 0:
		return cli.WithCode(exitNotConverged, "no answer from "+diagnosis.List(silent)+findingLines(o.Findings))
	case hasKind(o.Findings, diagnosis.CutOff):
		return cli.WithCode(exitNotConverged, "no member answers this node"+findingLines(o.Findings))
	case isDead:
		return cli.WithCode(exitNotConverged, "not all members are live"+findingLines(o.Findings))
	}
	return cli.WithCode(exitNotConverged, fmt.Sprintf("not all members have confirmed the view within %v%s", o.timeout,
		cmp.Or(findingLines(o.Findings), ": no member reports a problem; give a longer -timeout")))
}

// withAlternatives adds to a failed check how to list the members without one.
func (o *observation) withAlternatives(problem error) error {
	if problem == nil || !isInCluster(&o.node) {
		return problem
	}
	text := problem.Error() + "\nto list the members without this check, add -no-check"
	if hasKind(o.Findings, diagnosis.Dead) {
		text += "\nto stop listing dead members after some time, set reap_after on each node, such as -set reap_after=15m"
	}
	return cli.WithCode(exitNotConverged, text)
}

// printMembers prints one line for each member, the live ones first, and a
// summary.
func printMembers(w io.Writer, found observation) error {
	titles := "ID\tSTATUS\tHEALTH\tZONE\tADDRESS\tGENERATION\tINCARNATION"
	if found.RoundTrips != nil {
		titles += "\tRTT"
	}
	if found.isWide {
		titles += "\tVERSION\tROLES\tSERVICES\tLABELS"
	}
	table := terminal.NewTable(w, titles)
	gone := len(knownMembers(found.View)) - found.View.Len()
	for _, m := range found.Members {
		printMember(table, found.View, m.Member)
		fmt.Fprintln(table, found.roundTripColumn(m.ID)+found.wideColumns(m))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "\n%d live, %d gone; view %016x%s\n", found.View.Len(), gone, found.View.Hash, found.convergence())
	if found.View.Freshness != hearsay.FreshnessCurrent && err == nil {
		_, err = fmt.Fprintln(w, "the view is", freshnessText(found.View.Freshness))
	}
	for _, f := range found.Findings {
		if f.Kind == diagnosis.Alone && err == nil { // its only member agrees, so no error has this finding
			_, err = fmt.Fprintln(w, f)
		}
	}
	return err
}

func printMember(w io.Writer, view *hearsay.View, m hearsay.Member) {
	status := m.Status.String()
	if m.Returning {
		status += " (returning)"
	} else if len(m.Accusers) > 0 {
		status += " (by " + words(m.Accusers) + evidenceText(view, m) + ")"
	} else if m.Evidence == hearsay.EvidenceClosedPort {
		status += " (its port is closed)"
	} else if m.Status == hearsay.StatusSuspect {
		status += " (answers again)"
	}
	fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%v\t%d", cli.Word(m.ID), status, memberHealthColumn(m), cli.Word(m.Zone),
		addresses(m.Endpoints), m.Generation, m.Incarnation)
}

// wideColumns returns the columns of -wide with their tabs, or nothing.
func (o observation) wideColumns(m members.Member) string {
	if !o.isWide {
		return ""
	}
	var labels []string
	for _, name := range slices.Sorted(maps.Keys(m.Labels)) {
		labels = append(labels, name+"="+m.Labels[name])
	}
	return "\t" + strings.Join([]string{cli.Word(m.AppVersion), words(m.Roles), words(serviceTexts(m.Member)), words(labels)}, "\t")
}

// roundTripColumn returns the column of a member with its tab, or nothing without -rtt.
func (o observation) roundTripColumn(id string) string {
	switch d, isKnown := o.RoundTrips[id]; {
	case isKnown:
		return fmt.Sprintf("\t%.1fms", d.Seconds()*1000)
	case o.RoundTrips != nil:
		return "\t-"
	}
	return ""
}

// evidenceText describes what the accusers of a member found at its address.
func evidenceText(view *hearsay.View, m hearsay.Member) string {
	switch m.Evidence {
	case hearsay.EvidenceClosedPort:
		return ": its port is closed"
	case hearsay.EvidenceOtherNode:
		if other := view.SharesAddress(m); other != "" {
			return ": " + cli.Word(other) + " has the same address"
		}
		return ": another node answers at its address"
	}
	return ""
}

// addresses returns endpoints as text, such as udp/10.0.0.1:7946.
func addresses(endpoints []hearsay.Endpoint) string {
	texts := make([]string, len(endpoints))
	for i, endpoint := range endpoints {
		texts[i] = cli.Word(endpoint.Network) + "/" + endpoint.Address.String()
	}
	return words(texts)
}

// convergence describes whether all members have the same view.
func (o observation) convergence() string {
	switch {
	case o.node.Isolated || hasKind(o.Findings, diagnosis.CutOff):
		return "; this node is isolated: no other member answers"
	case o.isPlain:
		return ""
	case o.Converged && o.IsPartial:
		return "; all members agree" + quarantineNote(o.IsPartial)
	case o.Converged && len(o.View.Quarantines) > 0:
		return "; all members agree, apart from the quarantines of this node"
	case o.Converged:
		return ", the same on all members"
	case o.Agreement.Members == 0:
		return fmt.Sprintf("; no member has confirmed it within %v", o.timeout)
	}
	return fmt.Sprintf("; not confirmed by all members within %v: %s", o.timeout, agreementText(o.Agreement))
}

func agreementText(a hearsay.Agreement) string {
	if a.Ratio == 1 {
		return fmt.Sprintf("confirmed by %d so far", a.Members)
	}
	return fmt.Sprintf("%.0f of %d recently active members have the same view", math.Round(a.Ratio*float64(a.Members)), a.Members)
}
