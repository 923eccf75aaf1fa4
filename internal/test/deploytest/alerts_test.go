package deploytest

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"
)

// The series have the notation of promtool, with a sample in each minute: "1x3 0" is 1 1 1 1 0.
func TestAlertsFire(t *testing.T) {
	const (
		lease      = `hearsay_library_value{library="quorum",name="has_lease"} `
		lost       = `hearsay_library_events_total{library="quorum",name="leases_lost"} `
		aLeads     = `hearsay_library_value{library="quorum",name="is_leader",job="shop",instance="a"} `
		bLeads     = `hearsay_library_value{library="quorum",name="is_leader",job="shop",instance="b"} `
		otherLeads = `hearsay_library_value{library="quorum",name="is_leader",job="bank",instance="c"} `
		degraded   = `hearsay_findings{kind="quorum_degraded"} `
		aJoined    = `hearsay_joined{job="shop",instance="a"} `
		bJoined    = `hearsay_joined{job="shop",instance="b"} `
		expiry     = `hearsay_certificate_expiry_timestamp_seconds{instance="a",network="quic"} `
		aRenews    = `hearsay_findings{kind="certificate",instance="a"} `
		bRenews    = `hearsay_findings{kind="certificate",instance="b"} `
	)
	for _, c := range []struct {
		name, want string
		series     []string
	}{
		{"two healthy clusters", "", []string{lease + "1x20", lost + "7x20", aLeads + "1x20", bLeads + "0x20", otherLeads + "1x20"}},
		{"an election", "", []string{lease + "1x9 0 1x9", lost + "0x9 1x10", aLeads + "1x10 0x9", bLeads + "0x9 1x10"}},
		{"a reboot", "", []string{degraded + "0x9 1x2 0x7"}},
		{"a lost voter", "HearsayQuorumDegraded", []string{degraded + "0x9 1x10"}},
		{"a lost quorum", "HearsayQuorumUnavailable", []string{lease + "1x9 0x10"}},
		{"two groups apart", "HearsayQuorumConflict", []string{aLeads + "1x20", bLeads + "1x20"}},
		{"two groups that meet", "HearsayQuorumConflict", []string{`hearsay_findings{kind="quorum_conflict"} 1x20`}},
		{"a full disk", "HearsayQuorumCandidateFaulty", []string{`hearsay_findings{kind="quorum_disk"} 1x20`}},
		{"members with the gossip lease", "HearsayNoLeases", []string{`hearsay_findings{kind="gossip_lease"} 1x20`}},
		{"a placement without a quorum", "HearsayNoLeases", []string{`hearsay_findings{kind="lease_without_quorum"} 1x20`}},
		{"too few replicas", "HearsayShardsShortOfReplicas", []string{`hearsay_library_value{name="shards_short_of_replicas"} 0x9 3x10`}},
		{"a rollout", "", []string{`hearsay_live_members{health="unhealthy"} 0x3 1x9 0x6`, `hearsay_findings{kind="check_pending"} 0x9 1 0x9`}},
		{"a forgotten drain", "HearsayMemberUnhealthy", []string{`hearsay_live_members{health="unhealthy"} 1x20`}},
		{"a service that is down", "HearsayServiceUnavailable", []string{`hearsay_service_unavailable{service="web"} 0x9 1x3`}},
		{"a failed check", "HearsayCheckFailing", []string{`hearsay_findings{kind="check_failing"} 1x20`}},
		{"a job that hangs", "HearsayJobFailing", []string{`hearsay_findings{kind="job_overdue"} 1x20`}},
		{"a job that fails", "HearsayJobFailing", []string{`hearsay_findings{kind="job_failed"} 1x20`}},
		{"a broken script", "HearsayHandlerFailing", []string{`hearsay_findings{kind="event_handler"} 1x20`}},
		{"all nodes down", "HearsayClusterDown", []string{aJoined + "1x9 stale", bJoined + "1x9 stale"}},
		{"one node stopped", "", []string{aJoined + "1x9 stale", bJoined + "1x20"}},
		{"a missed scrape", "", []string{aJoined + "1x9 stale 1x9"}},
		{"a fresh certificate for 72 hours", "", []string{expiry + "259200x20", aRenews + "0x20"}},
		{"its last 7 hours", "HearsayCertificateExpires", []string{expiry + "25200x20", aRenews + "1x20", bRenews + "0x20"}},
		{"an expired certificate", "HearsayCertificateExpires", []string{expiry + "0x20", aRenews + "1x20"}},
		{"a finding with 30 days left", "HearsayCertificateProblem", []string{expiry + "2592000x20", aRenews + "1x20"}},
		{"a release without findings", "HearsayCertificateExpires", []string{expiry + "25200x20"}},
		{"one voter of three", "HearsayQuorumCandidateFaulty", lasting("quorum_few_candidates")},
		{"a stalled leader", "HearsayQuorumCandidateFaulty", lasting("quorum_stalled")},
		{"a halted voter", "HearsayQuorumCandidateFaulty", lasting("quorum_halted")},
		{"a lost replica", "HearsayShardsDegraded", lasting("shard_below_copies")},
		{"a replaced replica", "", []string{`hearsay_findings{kind="shard_below_copies"} 0x9 1x2 0x7`}},
		{"a wrong clock", "HearsayShardsDegraded", lasting("shard_clock_wrong")},
		{"another type", "HearsayShardsDegraded", lasting("shard_settings_differ")},
		{"a disk that fills up", "HearsayShardsDegraded", lasting("shard_disk_low")},
		{"a full disk", "HearsayShardsDegraded", lasting("shard_disk_full")},
		{"a slow disk", "HearsayShardsDegraded", lasting("shard_disk_slow")},
		{"a failed store", "HearsayShardsDegraded", lasting("shard_store_failed")},
		{"a replica that returns after its loss", "HearsayShardsDegraded", lasting("shard_replica_abandoned")},
		{"the wrong disk", "HearsayShardsDegraded", lasting("shard_store_foreign")},
		{"a damaged state", "HearsayClusterStateBehind", lasting("clusterstate-damaged")},
		{"repeated pauses", "HearsayQuorumLeaseUnstable", []string{lost + "0x9 1x2 2x2 3x4"}},
	} {
		series := append(c.series, `hearsay_joined{job="bank",instance="c"} 1x20`)
		got := strings.Join(firedAlerts(t, parseSeries(t, series)), ", ")
		if got != c.want {
			t.Errorf("%s: the alerts are %q, want %q", c.name, got, c.want)
		}
	}
}

func TestAlertFiresWithoutAnyMetrics(t *testing.T) {
	got := firedAlerts(t, parseSeries(t, nil))
	if !slices.Equal(got, []string{"HearsayMetricsAbsent"}) {
		t.Errorf("the alerts are %q", got)
	}
}

// lasting returns the series of a finding that does not end.
func lasting(kind string) []string { return []string{`hearsay_findings{kind="` + kind + `"} 1x20`} }

// firedAlerts returns the alerts whose condition lasts long enough within the first 20 minutes.
func firedAlerts(t *testing.T, data storage.Queryable) (names []string) {
	t.Helper()
	groups, errs := rulefmt.Parse([]byte(read(t, "prometheus-rules.yaml")), false, model.UTF8Validation, promQL, slog.New(slog.DiscardHandler))
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	engine, start := promql.NewEngine(promql.EngineOpts{MaxSamples: 10_000, Timeout: time.Hour}), time.Unix(0, 0)
	for _, rule := range groups.Groups[0].Rules {
		query, err := engine.NewRangeQuery(t.Context(), data, nil, rule.Expr, start, start.Add(20*time.Minute), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		result, err := query.Exec(t.Context()).Matrix()
		if err != nil {
			t.Fatal(err)
		}
		minutes := int(time.Duration(rule.For).Minutes())
		if slices.ContainsFunc(result, func(s promql.Series) bool { return len(s.Floats) > minutes }) { // no case has two episodes
			names = append(names, rule.Alert)
		}
		query.Close()
	}
	return names
}

func parseSeries(t *testing.T, lines []string) storage.Queryable {
	t.Helper()
	all := make([]promql.Series, len(lines))
	for i, line := range lines {
		metric, values, err := promQL.ParseSeriesDesc(line)
		if err != nil {
			t.Fatal(err)
		}
		all[i].Metric = metric
		for minute, v := range values {
			all[i].Floats = append(all[i].Floats, promql.FPoint{T: int64(minute) * time.Minute.Milliseconds(), F: v.Value})
		}
	}
	choose := func(_ bool, _ *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
		differs := func(s promql.Series) bool { return !labels.Selector(matchers).Matches(s.Metric) }
		return &seriesSet{all: slices.DeleteFunc(slices.Clone(all), differs)}
	}
	return &storage.MockQueryable{MockQuerier: &storage.MockQuerier{SelectMockFunction: choose}}
}

// seriesSet implements storage.SeriesSet.
type seriesSet struct {
	all  []promql.Series
	read int
}

func (s *seriesSet) Next() bool {
	s.read++
	return s.read <= len(s.all)
}

func (s *seriesSet) At() storage.Series              { return promql.NewStorageSeries(s.all[s.read-1]) }
func (*seriesSet) Err() error                        { return nil }
func (*seriesSet) Warnings() annotations.Annotations { return nil }
