package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/agent/wording"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/operate/changes"
)

// watchBuffer is the number of events that can wait for the output.
const watchBuffer = 4096

func watchCommand(h host) *cobra.Command {
	f := clusterFlags{host: h}
	var asJSON bool
	c := &cobra.Command{
		Use:   "watch",
		Short: "Stream membership changes",
		Long: `Prints the live members, then a line whenever a member's status, health, roles, labels, services
or version changes, until interrupted. With -json, it prints all of the node's events; a
member_changed event contains the complete member.` + clusterHelp,
		Example: `  hearsay watch
  hearsay watch -config node.yaml -json`,
		RunE: func(c *cobra.Command, _ []string) error {
			out := c.OutOrStdout()
			var p changePrinter
			printEvent := func(e admin.Event) error { return p.print(out, e) }
			if asJSON {
				printEvent = func(e admin.Event) error { return json.NewEncoder(terminal.Escaped(out)).Encode(e) }
			}
			return f.watch(c.Context(), func(_ source, e admin.Event) error { return printEvent(e) })
		},
	}
	f.register(c.Flags())
	c.Flags().BoolVar(&asJSON, "json", false, "print each event as a JSON object: at, event, and its fields")
	return c
}

// watch calls printEvent with the node and each of its events until ctx ends or the node
// has ended.
func (c *clusterFlags) watch(ctx context.Context, printEvent func(source, admin.Event) error) error {
	if err := c.check(); err != nil {
		return err
	}
	if c.admin != "" {
		return c.watchNode(ctx, printEvent)
	}
	joining, cancel := context.WithTimeoutCause(ctx, c.timeout, fmt.Errorf("no answer within %v", c.timeout))
	defer cancel()
	node, err := c.join(joining)
	if err != nil {
		return err
	}
	defer node.Close()
	for event := range changes.Events(ctx, node, watchBuffer, false) {
		if err := printEvent(observer{node}, admin.Event{At: time.Now(), Event: event}); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return nil // interrupted
	}
	return node.Err()
}

// watchNode is watch for a node with an admin API.
func (c *clusterFlags) watchNode(ctx context.Context, printEvent func(source, admin.Event) error) error {
	client, err := c.host.newClient(c.admin)
	if err != nil {
		return err
	}
	defer client.Close()
	for event, err := range client.Events(ctx) {
		if err != nil {
			return withRemedy(c.admin, err)
		}
		if err := printEvent(client, event); err != nil {
			return err
		}
	}
	return nil // interrupted, or the node has ended and the last event was printed
}

// changePrinter prints one line for each change of the cluster.
type changePrinter struct {
	// returned is the member that became live last, until its health has changed. The
	// line about its status contains its health.
	returned hearsay.Member
	// freshness is that of the last view.
	freshness hearsay.Freshness
}

func (p *changePrinter) print(w io.Writer, e admin.Event) error {
	text := p.text(e.Event)
	if text == "" {
		return nil
	}
	_, err := fmt.Fprintf(w, "%s  %s\n", e.At.Format("15:04:05.000"), text)
	return err
}

// text describes an event for people. It is empty if another event reports the same
// change, or if the event reports no change of the cluster.
func (p *changePrinter) text(event hearsay.Event) string {
	switch e := event.(type) {
	case hearsay.TopologyUpdated:
		return p.topologyText(e)
	case hearsay.MemberStatusChanged:
		return p.statusText(e)
	case hearsay.MemberHealthChanged:
		isPrinted := e.Member.ID == p.returned.ID && e.Member.Health == p.returned.Health
		p.returned = hearsay.Member{}
		if isPrinted {
			return ""
		}
		return fmt.Sprintf("member %s: health %v, was %v", cli.Word(e.Member.ID), e.Member.Health, e.From)
	case admin.MemberChanged:
		return memberText(e)
	case hearsay.Isolated:
		return choose(e.Recovered, "a member answers again: the node is no longer isolated", "isolated: no other member answers")
	case hearsay.MajorityLost:
		return choose(e.Recovered, "at least half of the members are live again", "fewer than half of the members are live, probably because of a network partition") +
			fmt.Sprintf(": %d of %d", e.Live, e.Known)
	case hearsay.ReturnDelayed:
		return "declared dead after a silence; this node returns at " + e.Until.Format("15:04:05")
	case hearsay.Returned:
		return fmt.Sprintf("declared dead by other members, and returned after %v (%s)", e.Out.Round(100*time.Millisecond), cli.Word(string(e.Reason)))
	case hearsay.AddressUnreachable:
		if e.Recovered {
			return "other members reach this node again"
		}
		return diagnosis.Address{Advertised: e.Advertised, Observed: e.Observed, SharedWith: e.SharedWith}.Finding("this node").String()
	case hearsay.FallbackRouteUsed:
		return choose(e.Recovered, fmt.Sprintf("member %s: answers on %s again", cli.Word(e.Member), e.Network),
			fmt.Sprintf("member %s: no answer on %s, fallback route %s works", cli.Word(e.Member), e.Network, e.Fallback))
	case hearsay.SeedUnresponsive:
		return fmt.Sprintf("seed %v: no answer, retrying", e.Address)
	case hearsay.SeedBusy:
		return "many nodes join at once, and are sent to other members"
	case hearsay.StateMemoryExceeded:
		return fmt.Sprintf("the state of the other members exceeds %d bytes and is incomplete; raise state_memory", e.Limit)
	case hearsay.Superseded:
		return fmt.Sprintf("another process at %v uses this node's ID", e.Address)
	case hearsay.Evicted:
		return "removed by another node; rejoined with a new generation"
	case hearsay.Lagged:
		return fmt.Sprintf("%d events were missed because the output was too slow", e.Missed)
	case admin.Ended:
		return "the node has stopped: " + wording.WithoutPrefixes(e.Reason)
	case admin.Unknown:
		return "unknown event: " + cli.Word(string(e.Text))
	}
	return "" // Converged and SendFailed
}

func choose(condition bool, yes, no string) string {
	if condition {
		return yes
	}
	return no
}

// topologyText describes a full update, a new freshness, and the members that have begun to return or are reaped.
func (p *changePrinter) topologyText(e hearsay.TopologyUpdated) string {
	var parts, returning, reaped []string
	if e.Full {
		parts = append(parts, viewText(e.View))
	}
	for _, m := range e.Changed {
		if m.Returning {
			returning = append(returning, m.ID)
		}
		if m.Reaped && !e.Full {
			reaped = append(reaped, m.ID)
		}
	}
	if len(returning) > 0 {
		parts = append(parts, "returning: "+someWords(returning))
	}
	if len(reaped) > 0 {
		parts = append(parts, "reaped: "+someWords(reaped))
	}
	if e.View.Freshness != p.freshness {
		p.freshness = e.View.Freshness
		parts = append(parts, "the view is "+freshnessText(p.freshness))
	}
	return strings.Join(parts, "; ")
}

// viewText lists the members of a full update: the first one, and one after lost events.
// Other events report the changes that follow.
func viewText(view *hearsay.View) string {
	var live, dead []string
	for m := range view.Members() {
		live = append(live, m.ID)
	}
	for m := range view.Gone() {
		if m.Status == hearsay.StatusDead {
			dead = append(dead, m.ID)
		}
	}
	text := "live members: " + words(live)
	if len(dead) > 0 {
		text += "; dead: " + words(dead)
	}
	return text
}

// statusText describes the new status of a member. It is empty for joining and leaving,
// because up and removed follow at once.
func (p *changePrinter) statusText(e hearsay.MemberStatusChanged) string {
	if e.Member.Status == hearsay.StatusJoining || e.Member.Status == hearsay.StatusLeaving {
		return ""
	}
	text := fmt.Sprintf("member %s: status %v, was %v", cli.Word(e.Member.ID), e.Member.Status, e.From)
	if len(e.Member.Accusers) > 0 {
		text += "; suspected by " + words(e.Member.Accusers)
	}
	if e.Member.Health != hearsay.HealthUnreported && !e.From.Live() {
		p.returned = e.Member
		text += "; health " + e.Member.Health.String()
	}
	return text
}

// memberText describes what a member publishes: all of it for a new process, and otherwise what has changed. Other
// events report its status and its health, but not that it is unreachable.
func memberText(c admin.MemberChanged) string {
	if !c.Member.Status.Live() {
		return ""
	}
	var parts []string
	isNew := c.Before == nil || c.Has(changes.Restarted)
	if c.Has(changes.Restarted) {
		parts = append(parts, "restarted")
	}
	if !isNew && c.Member.Unreachable != c.Before.Unreachable {
		parts = append(parts, choose(c.Member.Unreachable, "unreachable, so it gets no requests", "reachable again"))
	}
	for _, kind := range []string{changes.Roles, changes.Labels, changes.Services, changes.Version, changes.Addresses} {
		switch now := published(c.Member, kind); {
		case isNew && len(now) > 0 && (kind != changes.Addresses || c.Has(kind)):
			parts = append(parts, kind+" "+someWords(now))
		case isNew || !c.Has(kind) && slices.Equal(now, published(*c.Before, kind)): // the texts of services have their health
		case kind == changes.Labels || kind == changes.Services:
			before := published(*c.Before, kind)
			parts = append(parts, fmt.Sprintf("%s %s, was %s", kind, someWords(without(now, before)), someWords(without(before, now))))
		default:
			parts = append(parts, fmt.Sprintf("%s %s, was %s", kind, someWords(now), someWords(published(*c.Before, kind))))
		}
	}
	if len(parts) == 0 {
		return ""
	}
	return fmt.Sprintf("member %s: %s", cli.Word(c.Member.ID), strings.Join(parts, "; "))
}

// published returns the texts of a member that belong to a kind of change.
func published(m admin.Member, kind string) (texts []string) {
	switch kind {
	case changes.Roles:
		return m.Roles
	case changes.Labels:
		for _, name := range slices.Sorted(maps.Keys(m.Labels)) {
			texts = append(texts, name+"="+m.Labels[name])
		}
	case changes.Services:
		return serviceTexts(m.Member)
	case changes.Version:
		if m.AppVersion != "" {
			return []string{m.AppVersion}
		}
	case changes.Addresses:
		for _, e := range m.Endpoints {
			texts = append(texts, e.Address.String())
		}
	}
	return texts
}

// without returns the texts that are not among the others.
func without(texts, others []string) []string {
	others = slices.Sorted(slices.Values(others))
	return slices.DeleteFunc(slices.Clone(texts), func(text string) bool {
		_, found := slices.BinarySearch(others, text)
		return found
	})
}
