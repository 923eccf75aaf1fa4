package inventory

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/reportcalls"
	"github.com/hearsay-gossip/hearsay/internal/operate/typedmaps"
)

func TestJobsJoinLocksReportsAndFindings(t *testing.T) {
	overdue := hearsay.Finding{Kind: "job_overdue", Problem: `the job "slow" has been running for long`}
	survey := reportcalls.Survey{Answered: []string{"a", "b"}, Reports: []reportcalls.Report{
		{Member: "a", Library: "job/fine", Gauges: map[string]float64{"last_run_timestamp_seconds": 60, "next_run_timestamp_seconds": 120}},
		{Member: "b", Library: "job/fine", Gauges: map[string]float64{"last_run_timestamp_seconds": 1}}, // its former holder
		{Member: "b", Library: "job/slow", Gauges: map[string]float64{"next_run_timestamp_seconds": 1e300}, Findings: []hearsay.Finding{overdue}},
		{Member: "b", Library: "sharded/links"},
	}}
	locks := []Lock{{"backup", "a"}, {"job/fine", "a"}, {"job/first", "a"}, {"job/quiet", "old"}, {`job/"x"`, "old"}}
	findings := []hearsay.Finding{
		{Kind: "job_failed", Nodes: []string{"old"}, Problem: `the job "\"x\"" has failed: no route`},
		{Kind: "job_failed", Nodes: []string{"b"}, Problem: `the job "first" has failed: on its former holder`},
		{Kind: "other", Nodes: []string{"a"}, Problem: `the job "none" is no job`},
	}
	want := []Job{
		{Name: `"x"`, Member: "old", State: JobFailed, Error: "no route"},
		{Name: "fine", Member: "a", State: JobOK, LastRun: time.Unix(60, 0).UTC(), NextRun: time.Unix(120, 0).UTC()},
		{Name: "first", Member: "a", State: JobOK},
		{Name: "quiet", Member: "old", State: JobUnknown},
		{Name: "slow", Member: "b", State: JobOverdue, Error: "has been running for long"},
	}
	if got := Jobs(locks, survey, findings); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestMapsSayWhatTheirNumbersCover(t *testing.T) {
	report := func(member string, shards, belowCopies float64) reportcalls.Report {
		gauges := map[string]float64{"keys": 99, "keys_served": 10 * shards, "shards_served": shards, "shards_below_copies": belowCopies}
		return reportcalls.Report{Member: member, Library: "sharded/links", Gauges: gauges}
	}
	for _, c := range []struct {
		name      string
		copies    uint32
		reports   []reportcalls.Report
		keys      int
		uncounted []string
		faults    []Fault
	}{
		{"whole", 2, []reportcalls.Report{report("a", 1, 0), report("b", 3, 0)}, 40, []string{}, nil},
		{"lost replica", 3, []reportcalls.Report{report("a", 1, 1), report("b", 3, 2)}, 40, []string{}, []Fault{{"shard_below_copies", "3 of 4 shards short of a replica"}}},
		{"lost shard", 2, []reportcalls.Report{report("a", 1, 0), report("b", 2, 0)}, 30, []string{}, []Fault{{"shards_not_served", "1 of 4 shards not served"}}},
		{"silent member", 2, []reportcalls.Report{report("a", 1, 1)}, 10, []string{"b"}, []Fault{{"shard_below_copies", "at least 1 of 4 shards short of a replica"}}},
		{"only silent members", 3, nil, 0, []string{"a", "b"}, []Fault{{"shard_below_copies", "members for only 2 of 3 replicas"}}},
	} {
		versions := []typedmaps.Info{
			{Name: "links", Shards: 4, Copies: c.copies, Members: []string{"a"}},
			{Name: "links", Shards: 4, Copies: c.copies, Members: []string{"b"}},
		}
		got := Maps(Facts{Catalog: typedmaps.Catalog{Maps: versions}, Survey: reportcalls.Survey{Reports: c.reports}}, nil, nil)
		want := []Map{{
			Name: "links", Shards: 4, Copies: int(c.copies), Members: []string{"a", "b"},
			Keys: c.keys, CountedShards: c.keys / 10, Uncounted: c.uncounted, Faults: c.faults,
		}}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s:\ngot  %+v\nwant %+v", c.name, got, want)
		}
	}
}

func TestPlacementsStandInForMapsWithTheirFindings(t *testing.T) {
	findings := []hearsay.Finding{{Kind: "shard_below_copies", Problem: "sharded/links: few"}, {Kind: "other", Problem: "sharded/links2: x"}}
	got := Maps(Facts{CatalogErr: errors.New("no calls")}, []Map{{Name: "links", Shards: 4}}, findings)
	if want := []Map{{Name: "links", Shards: 4, Findings: []string{"shard_below_copies"}}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}
