package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
)

func doctorCommand(h host) *cobra.Command {
	f := clusterFlags{host: h, timeout: 3 * defaultTimeout}
	var asJSON bool
	c := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose cluster problems and suggest remedies",
		Long: `Collects findings from all members and compares their settings, versions, keys and clocks. Each
problem is printed with what it is about, a remedy, and its consequences. The command is read-only.` + clusterHelp + `

Exit codes:
  0  No problems found.
  1  Any other failure.
  2  Invalid command line.
  4  At least one problem found.
  5  The node at -admin is not in a cluster.`,
		Example: "  hearsay doctor\n  hearsay doctor -config node.yaml -json",
		RunE: func(c *cobra.Command, _ []string) error {
			d, err := f.diagnose(c.Context())
			if err != nil {
				return err
			}
			if asJSON {
				return cmp.Or(printJSON(c.OutOrStdout(), d), verdict(d))
			}
			return cmp.Or(printDiagnosis(c.OutOrStdout(), d), verdict(d))
		},
	}
	f.register(c.Flags())
	c.Flags().BoolVar(&asJSON, "json", false, "print a JSON object: findings (kind, subject, cause, nodes, problem, remedy), examined, keys")
	return c
}

func (c *clusterFlags) diagnose(ctx context.Context) (hearsay.Diagnosis, error) {
	if err := c.check(); err != nil {
		return hearsay.Diagnosis{}, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, c.timeout, fmt.Errorf("no answer within %v", c.timeout))
	defer cancel()
	node, err := c.connect(ctx)
	if err != nil {
		return hearsay.Diagnosis{}, err
	}
	defer node.Close()
	d, err := node.Diagnose(ctx)
	switch {
	case err != nil && c.admin != "" && errors.Is(ctx.Err(), context.DeadlineExceeded):
		return d, fmt.Errorf("%w\nthe process may be paused: check it with ps, or run hearsay doctor on another host", err)
	case errors.Is(err, admin.ErrUnreachable):
		return d, fmt.Errorf("%w\nif the agent or service has stopped, its log has the reason; hearsay doctor -config FILE needs no agent", withRemedy(c.admin, err))
	}
	return d, withRemedy(c.admin, err)
}

func printDiagnosis(w io.Writer, d hearsay.Diagnosis) error {
	var text strings.Builder
	for _, p := range diagnosis.Problems(d.Findings) {
		heading, lines := p.Lines()
		fmt.Fprintf(&text, "%s\n    %s\n", heading, strings.Join(lines, "\n    "))
	}
	if len(d.Findings) == 0 {
		fmt.Fprintf(&text, "nothing is wrong: examined %s\n", allMembers(len(d.Examined)))
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// verdict returns the error with the exit code of doctor.
func verdict(d hearsay.Diagnosis) error {
	if len(d.Findings) == 0 {
		return nil
	}
	text := fmt.Sprintf("problems found: %d; members examined: %d", len(diagnosis.Problems(d.Findings)), len(d.Examined))
	if hasKind(d.Findings, diagnosis.NotJoined) && len(d.Examined) <= 1 {
		return cli.WithCode(exitNotJoined, text)
	}
	return cli.WithCode(exitNotConverged, text)
}

func hasKind(findings []hearsay.Finding, kinds ...string) bool {
	return slices.ContainsFunc(findings, func(f hearsay.Finding) bool { return slices.Contains(kinds, f.Kind) })
}

// isCutOff reports whether no member answers a node. Its view and earlier confirmations then prove nothing.
func isCutOff(s *admin.Status) bool { return s.Node.Isolated || hasKind(s.Findings, diagnosis.CutOff) }

// explainTimeout is the time that a command adds to -timeout, to find out why it has failed.
const explainTimeout = 4 * time.Second

// explain returns the findings of a cluster that has not agreed in time. It asks all members, unless the node knows a cause.
func explain(ctx context.Context, node source, s *admin.Status) []hearsay.Finding {
	known := s.Findings
	if hasKind(known, diagnosis.NotJoined, diagnosis.CutOff, diagnosis.Split, diagnosis.Suspect) {
		return known
	}
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	if d, err := node.Diagnose(ctx); err == nil {
		return d.Findings
	}
	return known
}

// findingLines returns each finding on a new line.
func findingLines(findings []hearsay.Finding) string {
	var text strings.Builder
	for _, f := range findings {
		text.WriteString("\n" + f.String())
	}
	return text.String()
}
