package status

import (
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/transport"
)

// families are all metrics in the order of the exposition.
var families = slices.Concat(nodeFamilies, viewFamilies, protocolFamilies, waitFamilies, callFamilies, loopFamilies, transportFamilies)

func newCounter(name, help string, value func(*hearsay.Stats) uint64) family {
	return family{name, counter, help, func(s *snapshot, add func(float64, ...Label)) { add(float64(value(&s.stats))) }}
}

func newGauge(name, help string, value func(*snapshot) float64) family {
	return family{name, gauge, help, func(s *snapshot, add func(float64, ...Label)) { add(value(s)) }}
}

// newFlag returns a family with one gauge that is 1 for true and 0 for false.
func newFlag(name, help string, value func(*snapshot) bool) family {
	return newGauge(name, help, func(s *snapshot) float64 {
		if value(s) {
			return 1
		}
		return 0
	})
}

// nodeFamilies describe the node.
var nodeFamilies = []family{
	{"node", info, "The node ID and the name of the cluster.", func(s *snapshot, add func(float64, ...Label)) {
		add(1, Label{"cluster", s.cluster}, Label{"node", s.id})
	}},
	newGauge("generation", "The node's generation counter, which increases with every restart.",
		func(s *snapshot) float64 { return float64(s.generation.Counter()) }),
	newFlag("running", "1 until the node stops.", func(s *snapshot) bool { return s.ended == nil }),
	newFlag("joined", "1 if the node has joined its cluster.", func(s *snapshot) bool { return s.joined }),
	newFlag("isolated", "1 while no other member answers this node. It then shows all other members as dead.",
		func(s *snapshot) bool { return s.isolated }),
	newFlag("address_unreachable", "1 while members answer this node but cannot reach it at its advertised address.",
		func(s *snapshot) bool { return s.unreachable != nil }),
	{"key", info, "The node's keys, certificate and trusted CAs, by fingerprint.", func(s *snapshot, add func(float64, ...Label)) {
		for _, key := range s.ownKeys() {
			add(1, Label{"fingerprint", key.Fingerprint}, Label{"network", key.Network}, Label{"use", string(key.Use)})
		}
	}},
	{"certificate_expiry_timestamp_seconds", gauge, "Unix time at which the node's certificate expires, or a CA in its chain if that is earlier.",
		func(s *snapshot, add func(float64, ...Label)) {
			for _, key := range s.ownKeys() {
				if !key.ExpiresAt.IsZero() && key.Use != transport.KeyCertifies {
					add(float64(key.ExpiresAt.Unix()), Label{"network", key.Network})
				}
			}
		}},
	{"authority_expiry_timestamp_seconds", gauge, "Unix time at which a CA expires: every trusted CA (use=certifies), and one that expires before the node's certificate (use=identifies).",
		func(s *snapshot, add func(float64, ...Label)) {
			for _, key := range s.ownKeys() {
				if key.Authority != "" {
					add(float64(key.ExpiresAt.Unix()), Label{"authority", key.Authority}, Label{"fingerprint", key.Fingerprint},
						Label{"network", key.Network}, Label{"use", string(key.Use)})
				}
			}
		}},
	{"findings", gauge, "Number of nodes affected by a finding on this node, by kind. hearsay doctor prints the remedy.", addFindings},
	{"library_value", gauge, "A gauge reported by a library on the node, such as placement's shards_held.",
		addReported(func(r hearsay.Report) map[string]float64 { return r.Gauges })},
	{"library_events", counter, "A counter reported by a library on the node.",
		addReported(func(r hearsay.Report) map[string]float64 { return r.Counters })},
	newGauge("quarantines", "Number of quarantines in force on this node.",
		func(s *snapshot) float64 { return float64(len(s.view.Quarantines)) }),
}

// viewFamilies describe the node's view of the cluster.
var viewFamilies = []family{
	{"members", gauge, "Number of members in the node's view by status. It includes the node itself.", addByStatus},
	{"live_members", gauge, "Number of live members in the node's view by reported health.", addByHealth},
	{"service_unavailable", gauge, "1 for each service that no available member offers, for up to 100 services.", addUnavailableServices},
	{"view_freshness", gauge, "1 for the state of the node's view: current, pending (cluster not known yet) or stale (serving the last good data).", addFreshness},
	// A float64 represents integers of up to 53 bits exactly.
	newGauge("view_hash", "The upper 52 bits of the view's hash. Nodes with the same live members have the same value.",
		func(s *snapshot) float64 { return float64(s.view.Hash >> 12) }),
	{"view_changes", counter, "Number of changes of the node's view.", func(s *snapshot, add func(float64, ...Label)) {
		add(float64(s.view.Version))
	}},
	{"view_changed_timestamp_seconds", gauge, "Unix time of the last change of the node's view.",
		func(s *snapshot, add func(float64, ...Label)) {
			if !s.view.ObservedAt.IsZero() {
				add(float64(s.view.ObservedAt.UnixMilli()) / 1e3)
			}
		}},
	{"agreement_ratio", gauge, "Fraction of the members in hearsay_agreement_members that have the same data as this node, 0 to 1.",
		func(s *snapshot, add func(float64, ...Label)) {
			if s.agreement != nil {
				add(s.agreement.Ratio)
			}
		}},
	{"agreement_members", gauge, "Members heard from in the last ten probe intervals, at most 128. Excludes those that a recent change may not have reached.",
		func(s *snapshot, add func(float64, ...Label)) {
			if s.agreement != nil {
				add(float64(s.agreement.Members))
			}
		}},
}

// addByStatus adds one sample for each status, also for those without members.
// An alerting rule needs the earlier value 0 to detect the first dead member.
func addByStatus(s *snapshot, add func(float64, ...Label)) {
	var counts [hearsay.StatusRemoved + 1]int
	for m := range s.view.Members() {
		counts[m.Status]++
	}
	for m := range s.view.Gone() {
		counts[m.Status]++
	}
	for status := hearsay.StatusJoining; status <= hearsay.StatusRemoved; status++ {
		add(float64(counts[status]), Label{"status", status.String()})
	}
}

func addFreshness(s *snapshot, add func(float64, ...Label)) {
	for _, freshness := range []hearsay.Freshness{hearsay.FreshnessCurrent, hearsay.FreshnessPending, hearsay.FreshnessStale} {
		value := 0.0
		if freshness == s.view.Freshness {
			value = 1
		}
		add(value, Label{"freshness", freshness.String()})
	}
}

func addByHealth(s *snapshot, add func(float64, ...Label)) {
	var counts [hearsay.HealthUnhealthy + 1]int
	for m := range s.view.Members() {
		counts[m.Health]++
	}
	for health := hearsay.HealthUnreported; health <= hearsay.HealthUnhealthy; health++ {
		add(float64(counts[health]), Label{"health", health.String()})
	}
}

// maxServiceSeries limits the series whose labels other members choose.
const maxServiceSeries = 100

func addUnavailableServices(s *snapshot, add func(float64, ...Label)) {
	names := slices.Sorted(maps.Keys(diagnosis.UnavailableServices(s.view)))
	for _, name := range names[:min(len(names), maxServiceSeries)] {
		add(1, Label{"service", name})
	}
}

func addFindings(s *snapshot, add func(float64, ...Label)) {
	if s.agreement == nil { // the loop has not answered
		return
	}
	counts := make(map[string]int)
	for _, f := range s.findings {
		counts[f.Kind] += len(f.Nodes)
	}
	for _, kind := range diagnosis.LocalKinds {
		add(float64(counts[kind]), Label{"kind", kind})
		delete(counts, kind)
	}
	for _, kind := range slices.Sorted(maps.Keys(counts)) { // those of libraries
		add(float64(counts[kind]), Label{"kind", kind})
	}
}

// addReported returns the function of a family with some metrics of all libraries.
func addReported(metricsOf func(hearsay.Report) map[string]float64) func(*snapshot, func(float64, ...Label)) {
	return func(s *snapshot, add func(float64, ...Label)) {
		for _, library := range slices.Sorted(maps.Keys(s.stats.Libraries)) {
			metrics := metricsOf(s.stats.Libraries[library])
			for _, name := range slices.Sorted(maps.Keys(metrics)) {
				add(metrics[name], Label{"library", library}, Label{"name", name})
			}
		}
	}
}
