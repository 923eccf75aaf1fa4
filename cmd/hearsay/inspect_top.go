package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
)

// The numbers of lines in a frame of top, and the control sequences of the terminal.
const (
	topHeight  = 30 // of a terminal that does not tell its size
	topChanges = 10

	openScreen  = "\x1b[?1049h\x1b[?25l" // another screen, without a cursor
	closeScreen = "\x1b[?25h\x1b[?1049l"
	startFrame  = "\x1b[H"
	endLine     = "\x1b[K\n"
	endFrame    = "\x1b[J"
)

func topCommand(h host) *cobra.Command {
	f := clusterFlags{host: h}
	c := &cobra.Command{
		Use:   "top",
		Short: "Monitor the cluster in the terminal",
		Long: `Shows the cluster's problems, its members (those in trouble first) and recent changes. The
screen refreshes on every change and once a second. Press Ctrl-C to exit.` + clusterHelp,
		Example: `  hearsay top
  hearsay top -config node.yaml`,
		RunE: func(c *cobra.Command, _ []string) error {
			out := c.OutOrStdout()
			if !cli.IsTerminal(out) {
				return cli.Usagef("top needs a terminal: use \"hearsay watch\" or \"hearsay members\" in scripts")
			}
			return f.top(c.Context(), out)
		},
	}
	f.register(c.Flags())
	return c
}

// top draws a frame after each event and once per second.
func (c *clusterFlags) top(ctx context.Context, out io.Writer) error {
	var mu sync.Mutex // guards s and out
	s := topScreen{since: map[string]time.Time{}}
	draw := func() error {
		mu.Lock()
		defer mu.Unlock()
		if file, ok := out.(*os.File); ok {
			s.width, s.height = terminalSize(file)
		}
		frame := s.frame(time.Now())
		_, err := io.WriteString(out, startFrame+strings.ReplaceAll(frame, "\n", endLine)+endFrame)
		return err
	}
	isOpen := false
	var drawing sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		drawing.Wait()
		if isOpen {
			_, _ = io.WriteString(out, closeScreen)
		}
	}()
	return c.watch(ctx, func(node source, e admin.Event) error {
		if !isOpen { // an error before the first event stays on the normal screen
			isOpen = true
			if _, err := io.WriteString(out, openScreen); err != nil {
				return err
			}
			drawing.Go(func() {
				ticker := time.NewTicker(time.Second)
				defer ticker.Stop()
				for {
					findings, err := askFindings(ctx, node)
					if ctx.Err() != nil {
						return
					}
					mu.Lock()
					s.findings, s.isStale = findings, err != nil
					mu.Unlock()
					_ = draw() // the next event reports a closed terminal
					select {
					case <-ctx.Done():
						return
					case <-ticker.C:
					}
				}
			})
		}
		mu.Lock()
		s.apply(e)
		mu.Unlock()
		return draw()
	})
}

// askFindings returns the findings of a node, or an error if it does not answer within a second.
func askFindings(ctx context.Context, node source) ([]hearsay.Finding, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	status, err := node.Status(ctx)
	if err != nil {
		return nil, err
	}
	return status.Findings, nil
}

type topScreen struct {
	view *hearsay.View
	// findings are those of the node. width and height are 0 if they are unknown.
	findings      []hearsay.Finding
	width, height int
	// isStale: the node has not answered the last question.
	isStale bool
	// since has the time of the last change of each member's status, if it was seen.
	since   map[string]time.Time
	changes []string
	printer changePrinter
}

func (s *topScreen) apply(e admin.Event) {
	switch event := e.Event.(type) {
	case hearsay.TopologyUpdated:
		s.view = event.View
		if event.Full {
			return // the table has all members
		}
	case hearsay.MemberStatusChanged:
		s.since[event.Member.ID] = e.At
	}
	if text := s.printer.text(e.Event); text != "" {
		s.changes = append(s.changes, e.At.Format("15:04:05")+"  "+text)
		s.changes = s.changes[max(0, len(s.changes)-topChanges):]
	}
}

// frame returns the text of the screen. It leaves the last line free, or the terminal would scroll.
func (s *topScreen) frame(now time.Time) string {
	if s.view == nil {
		return "no member has answered yet\n"
	}
	height := cmp.Or(s.height, topHeight)
	lines := []string{fmt.Sprintf("%d live members, view %016x of %s, %s", s.view.Len(), s.view.Hash, cli.Word(s.view.Self), now.Format("15:04:05")), countByStatus(s.view)}
	if s.view.Freshness != hearsay.FreshnessCurrent {
		lines = append(lines, "the view is "+freshnessText(s.view.Freshness))
	}
	lines = append(lines, s.problems(height/3)...)
	changes := s.changes[max(0, len(s.changes)-height/3):]
	lines = slices.Concat(lines, []string{""}, s.table(now, height-len(lines)-len(changes)-3), []string{""}, changes)
	var text strings.Builder
	for _, line := range lines[:min(len(lines), height-1)] {
		if runes := []rune(line); s.width > 0 && len(runes) >= s.width {
			line = string(runes[:s.width-1])
		}
		text.WriteString(line + "\n")
	}
	return text.String()
}

// problems returns the findings that fit a number of lines. It shows each one whole: a cut command could name
// another member.
func (s *topScreen) problems(height int) (lines []string) {
	if s.isStale {
		return s.wrap("", "the node does not answer, so this view may be old: run hearsay doctor on another host")
	}
	for i, f := range s.findings {
		next := slices.Concat(s.wrap("", f.Summary()), s.wrap("    ", f.Advice()))
		if len(lines)+len(next) >= height {
			return append(lines, s.wrap("", fmt.Sprintf("%d of %d problems do not fit: hearsay doctor", len(s.findings)-i, len(s.findings)))...)
		}
		lines = append(lines, next...)
	}
	return lines
}

// wrap breaks a text into indented lines that are narrower than the terminal, between words if possible.
func (s *topScreen) wrap(indent, text string) (lines []string) {
	rest, room := []rune(text), s.width-1-len(indent)
	for room > 0 && len(rest) > room {
		end := room
		for end > 0 && rest[end] != ' ' {
			end--
		}
		if end == 0 {
			lines, rest = append(lines, indent+string(rest[:room])), rest[room:]
		} else {
			lines, rest = append(lines, indent+string(rest[:end])), rest[end+1:]
		}
	}
	return append(lines, indent+string(rest))
}

// table returns the members in a number of lines.
func (s *topScreen) table(now time.Time, height int) []string {
	all := knownMembers(s.view)
	slices.SortStableFunc(all, func(a, b hearsay.Member) int { return urgency(b) - urgency(a) })
	shown := all
	if len(all) >= height {
		shown = all[:max(0, height-2)]
	}
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "ID\tSTATUS\tFOR\tHEALTH\tZONE\tADDRESS")
	for _, m := range shown {
		age, address := "", ""
		if at, ok := s.since[m.ID]; ok {
			age = max(0, now.Sub(at)).Truncate(time.Second).String()
		}
		if len(m.Endpoints) > 0 {
			address = m.Endpoints[0].Address.String()
		}
		status := m.Status.String()
		if m.Returning {
			status += " (returning)"
		} else if m.Unreachable {
			status += " (unreachable)"
		} else if len(m.Accusers) > 0 {
			status += " (by " + words(m.Accusers) + ")"
		}
		fmt.Fprintf(table, "\n%s\t%s\t%s\t%s\t%s\t%s", cli.Word(m.ID), status, age, memberHealthColumn(m), cli.Word(m.Zone), address)
	}
	_ = table.Flush() // a strings.Builder returns no error
	if len(shown) < len(all) {
		fmt.Fprintf(&text, "\nand %d more members", len(all)-len(shown))
	}
	return strings.Split(text.String(), "\n")
}

// urgency is greater for the members that an operator must see first.
func urgency(m hearsay.Member) int {
	switch {
	case m.Status == hearsay.StatusSuspect:
		return 4
	case m.Status == hearsay.StatusDead:
		return 3
	case m.Status == hearsay.StatusRemoved:
		return 0
	case m.Status != hearsay.StatusUp || m.Health == hearsay.HealthDegraded || m.Health == hearsay.HealthUnhealthy || ailingServices(m) != "":
		return 2
	}
	return 1
}
