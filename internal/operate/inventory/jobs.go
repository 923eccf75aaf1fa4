package inventory

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/reportcalls"
)

// A job of package app is a lock of the quorum, and a report of the member that holds it. The lock proves that the job exists, and the
// report says how it fares. A node that cannot ask for reports learns of failures only from findings.

// jobPrefix begins the names of a job's lock and of its report.
const jobPrefix = "job/"

// JobState says how a job fares.
type JobState string

// The states of a job.
const (
	JobOK      JobState = "ok"
	JobFailed  JobState = "failed"
	JobOverdue JobState = "overdue"
	// JobUnknown means that the holder has sent no report.
	JobUnknown JobState = "unknown"
)

// jobStates has the state for each kind of finding about a job.
var jobStates = map[string]JobState{"job_failed": JobFailed, "job_overdue": JobOverdue}

// Job is a periodic job. Its JSON is part of "hearsay status -json".
type Job struct {
	Name string `json:"name"`
	// Member holds the job.
	Member string   `json:"member"`
	State  JobState `json:"state"`
	// LastRun is when the last successful run began. It is zero if there was none, or if that is unknown.
	LastRun time.Time `json:"last_run,omitzero"`
	// NextRun is zero if the holder names none.
	NextRun time.Time `json:"next_run,omitzero"`
	// Error describes the failure or the overdue run.
	Error string `json:"error,omitempty"`
}

// Lock is a held lock, with the JSON of a quorum.Lock.
type Lock struct {
	Name   string `json:"name"`
	Member string `json:"member"`
}

// Jobs returns the jobs that any of its arguments tell of, by name.
func Jobs(locks []Lock, survey reportcalls.Survey, findings []hearsay.Finding) []Job {
	jobs := map[string]Job{}
	for _, lock := range locks {
		name, isJob := strings.CutPrefix(lock.Name, jobPrefix)
		if isJob && slices.Contains(survey.Answered, lock.Member) {
			jobs[name] = Job{Name: name, Member: lock.Member, State: JobOK} // before its first run ends, a job may report nothing
		} else if isJob {
			jobs[name] = Job{Name: name, Member: lock.Member, State: JobUnknown}
		}
	}
	isHeldElsewhere := func(name, member string) bool { return cmp.Or(jobs[name].Member, member) != member }
	for _, report := range survey.Reports {
		name, isJob := strings.CutPrefix(report.Library, jobPrefix)
		if isJob && !isHeldElsewhere(name, report.Member) {
			jobs[name] = reportedJob(name, report)
		}
	}
	for _, f := range findings {
		name, isJob := jobNamedBy(f)
		if isJob && !isHeldElsewhere(name, f.Nodes[0]) {
			job := jobs[name]
			job.Name, job.Member = name, f.Nodes[0]
			jobs[name] = job.with(f)
		}
	}
	return slices.SortedFunc(maps.Values(jobs), func(a, b Job) int { return cmp.Compare(a.Name, b.Name) })
}

func reportedJob(name string, report reportcalls.Report) Job {
	job := Job{Name: name, Member: report.Member, State: JobOK}
	job.LastRun = timeOf(report.Gauges["last_run_timestamp_seconds"])
	job.NextRun = timeOf(report.Gauges["next_run_timestamp_seconds"])
	for _, f := range report.Findings {
		job = job.with(f)
	}
	return job
}

// lastSecond is the end of the year 9999, after which JSON has no time.
const lastSecond = 253402300799

func timeOf(unixSeconds float64) time.Time {
	if unixSeconds <= 0 || unixSeconds > lastSecond {
		return time.Time{}
	}
	return time.Unix(int64(unixSeconds), 0).UTC()
}

// with returns the job with the state and the error of a finding about it. It only shortens a text that repeats the two.
func (j Job) with(f hearsay.Finding) Job {
	if state, isKnown := jobStates[f.Kind]; isKnown {
		problem := strings.TrimPrefix(f.Problem, fmt.Sprintf("the job %q ", j.Name))
		j.State, j.Error = state, strings.TrimPrefix(problem, "has failed: ")
	}
	return j
}

// jobNamedBy returns the job that a finding is about.
func jobNamedBy(f hearsay.Finding) (name string, isJob bool) {
	names := f.WithSubject().Subject.Names
	if jobStates[f.Kind] == "" || len(names) == 0 || len(f.Nodes) == 0 {
		return "", false
	}
	return names[0], true
}

// Together these stay below a second, even in an outage. Operators need the status most then, and a probe that runs "hearsay status"
// may allow it no more.
const (
	locksTimeout   = 300 * time.Millisecond
	reportsTimeout = 500 * time.Millisecond
)

// AskJobs returns the jobs of a cluster without a diagnosis. If the node knows the locks, it calls only the holders of jobs.
// findings are those of the node. gap says why the list may be incomplete, or is empty.
func AskJobs(ctx context.Context, client *admin.Client, findings []hearsay.Finding) (jobs []Job, gap string) {
	locks, areKnown := askLocks(ctx, client)
	question := reportcalls.Question{Prefixes: []string{jobPrefix}}
	for _, lock := range locks {
		if strings.HasPrefix(lock.Name, jobPrefix) {
			question.Members = append(question.Members, lock.Member)
		}
	}
	if areKnown && len(question.Members) == 0 {
		return nil, ""
	}
	ctx, cancel := context.WithTimeout(ctx, reportsTimeout)
	defer cancel()
	survey, err := Remote(client).Reports(ctx, question)
	if err != nil {
		gap = Reason(err)
	} else if len(survey.Silent) > 0 {
		gap = "no answer from " + diagnosis.List(survey.Silent)
	}
	return Jobs(locks, survey, findings), gap
}

func askLocks(ctx context.Context, client *admin.Client) (locks []Lock, areKnown bool) {
	ctx, cancel := context.WithTimeout(ctx, locksTimeout)
	defer cancel()
	var status struct {
		Leader string
		Locks  []Lock
	}
	encoded, err := client.QuorumStatus(ctx)
	if err != nil || json.Unmarshal(encoded, &status) != nil {
		return nil, false
	}
	return status.Locks, status.Leader != ""
}
