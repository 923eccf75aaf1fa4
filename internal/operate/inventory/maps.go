package inventory

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/reportcalls"
)

// Each member counts the keys of the shards that it serves, and the replicas that these lack. A shard has one such member, so the
// sums describe the map.

// mapLibrary is the name of the report of a map without a name, and begins that of the others.
const mapLibrary = "sharded"

// Map is a sharded map. It has no keys or values.
type Map struct {
	Name string `json:"name"`
	// Type, Copies and Members are empty if only its placement is known.
	Type    string   `json:"type,omitempty"`
	Shards  int      `json:"shards"`
	Copies  int      `json:"copies,omitempty"`
	Members []string `json:"members,omitempty"`
	// Keys is the number of keys in CountedShards of the shards.
	Keys          int `json:"keys"`
	CountedShards int `json:"counted_shards"`
	// Uncounted has those of Members that have sent no numbers.
	Uncounted []string `json:"uncounted,omitempty"`
	// Faults says what the numbers show, such as a lost replica. A finding may follow only if that lasts.
	Faults []Fault `json:"faults,omitempty"`
	// Findings has the kinds of the findings about the map.
	Findings []string `json:"findings,omitempty"`
}

// Fault is what the numbers of a map show.
type Fault struct {
	// Kind is that of a finding.
	Kind string `json:"kind"`
	Text string `json:"text"`
}

// Maps returns the maps by name. Without a catalog it returns placements instead, of which each needs only Name and Shards.
func Maps(facts Facts, placements []Map, findings []hearsay.Finding) []Map {
	all := slices.Clone(placements)
	if facts.CatalogErr == nil {
		all = catalogued(facts)
	}
	for i := range all {
		all[i].count(facts.Survey)
		all[i].addFindings(findings)
	}
	return all
}

// catalogued joins the versions of each map. The catalog has the most common one first.
func catalogued(facts Facts) (all []Map) {
	for _, info := range facts.Catalog.Maps {
		if len(all) == 0 || all[len(all)-1].Name != info.Name {
			all = append(all, Map{Name: info.Name, Type: info.Type, Shards: int(info.Shards), Copies: int(info.Copies)})
		}
		m := &all[len(all)-1]
		m.Members = append(m.Members, info.Members...)
	}
	return all
}

func (m *Map) library() string { return strings.TrimSuffix(mapLibrary+"/"+m.Name, "/") }

func (m *Map) count(survey reportcalls.Survey) {
	sums, isCounted := map[string]int{}, map[string]bool{}
	for _, report := range survey.Reports {
		if report.Library != m.library() {
			continue
		}
		isCounted[report.Member] = true
		for name, value := range report.Gauges {
			sums[name] += int(value)
		}
	}
	m.Keys, m.CountedShards = sums["keys_served"], sums["shards_served"]
	m.Uncounted = slices.DeleteFunc(slices.Clone(m.Members), func(id string) bool { return isCounted[id] })
	if m.isCountedByAll() {
		m.addFault(diagnosis.ShardsNotServed, m.Shards-m.CountedShards, "not served")
	}
	m.addFault(diagnosis.ShardDataMissing, sums["shards_waiting_for_data"], "waiting for lost data")
	m.addFault(diagnosis.ShardTooFew, sums["shards_short_of_replicas"], "with too few replicas to accept writes")
	m.addFault(diagnosis.ShardBelowCopies, sums["shards_below_copies"], "short of a replica")
	if len(m.Uncounted) > 0 && len(m.Members) < m.Copies {
		m.Faults = append(m.Faults, Fault{diagnosis.ShardBelowCopies, fmt.Sprintf("members for only %d of %d replicas", len(m.Members), m.Copies)})
	}
}

func (m *Map) addFault(kind string, shards int, condition string) {
	if shards <= 0 {
		return
	}
	fault := fmt.Sprintf("%d of %d shards %s", shards, m.Shards, condition)
	if !m.isCountedByAll() {
		fault = "at least " + fault
	}
	m.Faults = append(m.Faults, Fault{kind, fault})
}

func (m *Map) isCountedByAll() bool { return len(m.Members) > 0 && len(m.Uncounted) == 0 }

func (m *Map) addFindings(findings []hearsay.Finding) {
	for _, f := range findings {
		subject := f.WithSubject().Subject
		if subject.Type == diagnosis.OfMap && slices.Contains(subject.Names, m.Name) && !slices.Contains(m.Findings, f.Kind) {
			m.Findings = append(m.Findings, f.Kind)
		}
	}
}
