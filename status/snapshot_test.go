package status

import (
	"encoding/json"
	"errors"
	"flag"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/transport"
)

var update = flag.Bool("update", false, "write the golden files")

// golden compares a result with a golden file.
func golden(t *testing.T, name string, got []byte) {
	t.Helper()
	file := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(file, got, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != string(want) {
		t.Errorf("%s differs (-update writes it):\n%s", file, got)
	}
}

// sampleSnapshot returns the snapshot of a node with members of several kinds.
// Each counter has a different value. The node ID needs escapes.
func sampleSnapshot(t *testing.T) *snapshot {
	t.Helper()
	var view hearsay.View
	if err := json.Unmarshal([]byte(`{
		"version": 12, "hash": "89abcdef01234567", "self": "a", "observed_at": "2026-11-22T10:00:00.25Z",
		"members": [
			{"id": "a", "generation": "3.00000001", "status": "up", "incarnation": 0, "version": 1, "health": "healthy", "zone": "eu",
			 "endpoints": [{"network": "udp", "address": "10.0.0.1:7946"}], "wire_min": 1, "wire_max": 1},
			{"id": "b", "generation": "1.00000001", "status": "suspect", "incarnation": 2, "version": 1, "accusers": ["a", "c"]},
			{"id": "c", "generation": "1.00000002", "status": "up", "incarnation": 0, "version": 3, "health": "degraded"}],
		"gone": [{"id": "d", "generation": "1.00000003", "status": "dead", "incarnation": 0, "version": 1,
			"services": [{"name": "web", "address": "10.0.0.4:80"}]}],
		"quarantines": [
			{"prefix": "10.9.0.0/16", "until": "2026-11-22T12:00:00Z"},
			{"id": "e", "until": "2026-11-22T11:30:00Z"}]}`), &view); err != nil {
		t.Fatal(err)
	}
	s := &snapshot{
		calls: []methods.Series{{Labels: methods.Labels{Direction: "outgoing", Method: "users/get", Outcome: "ok"}, Buckets: [...]uint64{1, 1, 2, 2, 2, 2, 2}, Count: 3, Seconds: 12.02}},
		id:    "a \"b\\c\"\nd", cluster: "prod", generation: 3<<32 | 1, joined: true, isolated: true,
		addresses: map[string]netip.AddrPort{
			"udp": netip.MustParseAddrPort("10.0.0.1:7946"), "quic": netip.MustParseAddrPort("[fd00::1]:7947"),
		},
		keys: []transport.Key{
			{Network: "udp", Fingerprint: "1a2b3c4d", Use: transport.KeyEncrypts},
			{Network: "quic", NodeID: "a \"b\\c\"\nd", Fingerprint: "5e6f7a8b", Use: transport.KeyIdentifies, ExpiresAt: view.ObservedAt},
			{Network: "quic", NodeID: "b", Fingerprint: "9c0d1e2f", Use: transport.KeyIdentifies, ExpiresAt: view.ObservedAt},
		},
		view: &view, agreement: &hearsay.Agreement{Members: 3, Ratio: 2.0 / 3},
		seedError: errors.New("discovery: seed \"seed-1:7946\": no such host"),
		ended:     errors.New("hearsay: the node is closed"),
	}
	for _, kind := range []string{
		"quorum_conflict", "quorum_degraded", "quorum_disk", "gossip_lease", "lease_without_quorum",
		"check_failing", "check_warning", "check_pending", "still_drained",
		"event_handler", "key_handler", "message_handler", "call_handler", "job_failed", "job_overdue", "shard_below_copies",
	} {
		s.findings = append(s.findings, hearsay.Finding{Kind: kind, Nodes: []string{"a"}, Problem: "a problem", Remedy: "a remedy"})
	}
	for _, kind := range []string{"not-loaded", "differs", "full", "file"} { // the alerts in deploy are checked against this sample
		s.findings = append(s.findings, hearsay.Finding{Kind: "clusterstate-" + kind, Nodes: []string{"a"}, Problem: "a problem", Remedy: "a remedy"})
	}
	s.stats.Networks = map[string]transport.Stats{"udp": {}, "quic": {}}
	number(&s.stats)
	return s
}

// number gives each counter a different value, from 1001 on. Durations are in
// seconds. It returns the next unused value.
func number(stats *hearsay.Stats) int64 {
	next := int64(1001)
	stats.Transport = transport.Stats{}
	for _, network := range []string{"quic", "udp"} {
		part := stats.Networks[network]
		next = numberFields(reflect.ValueOf(&part).Elem(), next)
		stats.Networks[network] = part
		stats.Transport = stats.Transport.Plus(part)
	}
	for field, value := range reflect.ValueOf(stats).Elem().Fields() {
		if field.Name != "Transport" && field.Name != "Networks" && field.Name != "Libraries" {
			next = numberFields(value, next)
		}
	}
	stats.Libraries = map[string]hearsay.Report{
		"quorum": {
			Gauges:   map[string]float64{"has_lease": 1, "is_leader": 1, "voters": 3, "voters_missing": 1, "locks_held": 15},
			Counters: map[string]float64{"leases_lost": 2},
		},
		"placement": {Gauges: map[string]float64{"shards_owned": 16, "shards_held": 15}},
		"limiter":   {Counters: map[string]float64{"refused": 3}},
		"sharded":   {Gauges: map[string]float64{"shards_waiting_for_data": 0, "shards_short_of_replicas": 0}, Counters: map[string]float64{"shards_begun_without_data": 2}},
	}
	return next
}

// numberFields gives the numbers in v the values from next on. It returns the
// next unused value.
func numberFields(v reflect.Value, next int64) int64 {
	switch {
	case v.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			next = numberFields(field, next)
		}
		return next
	case v.Kind() == reflect.Array:
		for i := range v.Len() {
			next = numberFields(v.Index(i), next)
		}
		return next
	case v.CanUint():
		v.SetUint(uint64(next))
	case v.Type() == reflect.TypeFor[time.Duration]():
		v.SetInt(next * int64(time.Second))
	default:
		v.SetInt(next) // panics if the type of the field is not supported
	}
	return next + 1
}
