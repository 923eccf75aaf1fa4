package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/internal/operate/inventory"
)

// This file adds the jobs of the whole cluster to "hearsay status". The status of a node lacks them, because it asks no other member.

// jobList has the fields that the command adds to the JSON of a status.
type jobList struct {
	Jobs []inventory.Job `json:"jobs"`
	// Gap says why jobs or their runs may be missing.
	Gap string `json:"jobs_incomplete,omitempty"`
}

// jobsOf never fails, so that the rest of the status is printed in any case.
func jobsOf(ctx context.Context, node *admin.Client, s *admin.Status) jobList {
	list := jobList{Jobs: []inventory.Job{}}
	if !s.Node.Joined || s.Node.Ended != "" {
		list.Gap = "the node is not in a cluster"
		return list
	}
	jobs, gap := inventory.AskJobs(ctx, node, s.Findings)
	list.Jobs, list.Gap = append(list.Jobs, jobs...), gap
	return list
}

// addTo returns the JSON of a status with the fields of the list. The other fields keep their order and their text.
func (l jobList) addTo(status json.RawMessage) ([]byte, error) {
	added, err := json.MarshalIndent(l, "", "  ")
	fields := bytes.TrimSpace(bytes.TrimSuffix(bytes.TrimSpace(status), []byte("}")))
	return fmt.Appendf(nil, "%s,%s", fields, bytes.TrimPrefix(added, []byte("{"))), err
}

// lines returns a text for each job. It mentions a gap only if there is a sign of jobs, since most clusters have none.
func (l jobList) lines(s *admin.Status, now time.Time) (lines []string) {
	for _, job := range l.Jobs {
		lines = append(lines, jobText(job, now))
	}
	mayHaveJobs := len(l.Jobs) > 0 || gaugesOf(s, "quorum") != nil
	if l.Gap != "" && mayHaveJobs {
		lines = append(lines, "the list may be incomplete: "+terminal.Printable(l.Gap))
	}
	return lines
}

func jobText(job inventory.Job, now time.Time) string {
	parts := []string{fmt.Sprintf("%s on %s: %s", cli.Word(job.Name), cli.Word(job.Member), job.State)}
	if !job.LastRun.IsZero() {
		parts = append(parts, fmt.Sprintf("last run %v ago", max(0, now.Sub(job.LastRun)).Truncate(time.Second)))
	}
	if wait := job.NextRun.Sub(now).Round(time.Second); wait > 0 {
		parts = append(parts, fmt.Sprintf("next in %v", wait))
	} else if !job.NextRun.IsZero() {
		parts = append(parts, "due now")
	}
	if job.Error != "" {
		return strings.Join(parts, ", ") + "; " + terminal.Printable(job.Error)
	}
	return strings.Join(parts, ", ")
}
