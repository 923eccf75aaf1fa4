package admin

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/changes"
)

// The JSON forms of the events, one type for each name. Their fields are
// stable.

type topologyLine struct {
	header
	Version    uint64    `json:"version"`
	Hash       hash      `json:"hash"`
	Self       string    `json:"self"`
	ObservedAt time.Time `json:"observed_at"`
	Live       int       `json:"live"`
	Gone       int       `json:"gone"`
	Full       bool      `json:"full"`
	// Freshness is omitted if the view is current.
	Freshness hearsay.Freshness `json:"freshness,omitzero"`
	// Changed contains the members. The other lists contain node IDs of members in
	// Changed.
	Changed []hearsay.Member `json:"changed"`
	Joined  []string         `json:"joined"`
	// Restarted is omitted if it is empty.
	Restarted []string `json:"restarted,omitempty"`
	Left      []string `json:"left"`
	Dead      []string `json:"dead"`
	// Quarantines contains the quarantines in force. Quarantined contains their
	// targets and the IDs of the members that they hide.
	Quarantines []hearsay.Quarantine `json:"quarantines,omitempty"`
	Quarantined []string             `json:"quarantined,omitempty"`
}

type statusLine struct {
	header
	Member hearsay.Member `json:"member"`
	From   hearsay.Status `json:"from"`
}

type healthLine struct {
	header
	Member hearsay.Member `json:"member"`
	From   hearsay.Health `json:"from"`
}

type changedLine struct {
	header
	MemberChanged
}

type listedLine struct {
	header
	Members   []Member          `json:"members"`
	Freshness hearsay.Freshness `json:"freshness,omitzero"`
}

type convergedLine struct {
	header
	Version uint64 `json:"version"`
	Hash    hash   `json:"hash"`
	Members int    `json:"members"`
}

type isolatedLine struct {
	header
	Recovered bool `json:"recovered"`
}

type majorityLine struct {
	header
	Live      int  `json:"live"`
	Known     int  `json:"known"`
	Recovered bool `json:"recovered"`
}

type returnDelayedLine struct {
	header
	Until time.Time `json:"until"`
}

type returnedLine struct {
	header
	OutSeconds float64         `json:"out_seconds"`
	Reason     hearsay.Absence `json:"reason"`
}

type unreachableLine struct {
	header
	Advertised []hearsay.Endpoint `json:"advertised"`
	Observed   netip.AddrPort     `json:"observed"`
	SharedWith string             `json:"shared_with,omitempty"`
	Recovered  bool               `json:"recovered"`
}

type fallbackLine struct {
	header
	Member    string `json:"member"`
	Network   string `json:"network"`
	Fallback  string `json:"fallback"`
	Recovered bool   `json:"recovered"`
}

type seedLine struct {
	header
	Address netip.AddrPort `json:"address"`
}

type stateMemoryLine struct {
	header
	Limit int `json:"limit"`
}

type sendFailedLine struct {
	header
	Target netip.AddrPort `json:"target"`
	Error  string         `json:"error"`
}

type supersededLine struct {
	header
	Generation hearsay.Generation `json:"generation"`
	Address    netip.AddrPort     `json:"address"`
	IDInUse    bool               `json:"id_in_use,omitempty"`
}

type evictedLine struct {
	header
	Old hearsay.Generation `json:"old"`
	New hearsay.Generation `json:"new"`
}

type seedBusyLine struct{ header }

type laggedLine struct {
	header
	Missed uint64 `json:"missed"`
}

type endedLine struct {
	header
	Reason string `json:"reason"`
}

// lineOf returns the JSON form of an event. An event of an unknown type has a
// header only.
func lineOf(at time.Time, event hearsay.Event) any {
	named := func(name string) header { return header{at, name} }
	switch e := event.(type) {
	case hearsay.TopologyUpdated:
		return topologyOf(named("topology_updated"), e)
	case hearsay.MemberStatusChanged:
		return statusLine{named("member_status_changed"), e.Member, e.From}
	case hearsay.MemberHealthChanged:
		return healthLine{named("member_health_changed"), e.Member, e.From}
	case MemberChanged:
		return changedLine{named("member_changed"), e}
	case changes.List:
		return listedLine{named("members_listed"), e.Members, e.Freshness}
	case hearsay.Converged:
		return convergedLine{named("converged"), e.Version, hash(e.Hash), e.Members}
	case hearsay.Isolated:
		return isolatedLine{named("isolated"), e.Recovered}
	case hearsay.MajorityLost:
		return majorityLine{named("majority_lost"), e.Live, e.Known, e.Recovered}
	case hearsay.ReturnDelayed:
		return returnDelayedLine{named("return_delayed"), e.Until}
	case hearsay.Returned:
		return returnedLine{named("returned"), e.Out.Seconds(), e.Reason}
	case hearsay.AddressUnreachable:
		return unreachableLine{named("address_unreachable"), e.Advertised, e.Observed, e.SharedWith, e.Recovered}
	case hearsay.FallbackRouteUsed:
		return fallbackLine{named("fallback_route_used"), e.Member, e.Network, e.Fallback, e.Recovered}
	case hearsay.SeedUnresponsive:
		return seedLine{named("seed_unresponsive"), e.Address}
	case hearsay.SeedBusy:
		return seedBusyLine{named("seed_busy")}
	case hearsay.StateMemoryExceeded:
		return stateMemoryLine{named("state_memory_exceeded"), e.Limit}
	case hearsay.SendFailed:
		return sendFailedLine{named("send_failed"), e.Target, e.Err.Error()}
	case hearsay.Superseded:
		return supersededLine{named("superseded"), e.Generation, e.Address, e.IDInUse}
	case hearsay.Evicted:
		return evictedLine{named("evicted"), e.Old, e.New}
	case hearsay.Lagged:
		return laggedLine{named("lagged"), e.Missed}
	case Ended:
		return endedLine{named("ended"), e.Reason}
	case Unknown:
		return e.Text
	}
	return named(fmt.Sprintf("%T", event))
}

func topologyOf(h header, e hearsay.TopologyUpdated) topologyLine {
	gone := 0
	for range e.View.Gone() {
		gone++
	}
	return topologyLine{
		header: h, Version: e.View.Version, Hash: hash(e.View.Hash), Self: e.View.Self, ObservedAt: e.View.ObservedAt,
		Live: e.View.Len(), Gone: gone, Full: e.Full, Freshness: e.View.Freshness, Changed: e.Changed,
		Joined: idsOf(e.Joined), Restarted: idsOf(e.Restarted), Left: idsOf(e.Left), Dead: idsOf(e.Dead), Quarantines: e.View.Quarantines, Quarantined: e.Quarantined,
	}
}

func idsOf(members []hearsay.Member) []string {
	ids := make([]string, len(members))
	for i, m := range members {
		ids[i] = m.ID
	}
	return ids
}

// event returns the update, or an error if its members are not sorted by ID.
// ViewBuilder requires sorted members.
func (l topologyLine) event() (hearsay.Event, error) {
	for i := 1; i < len(l.Changed); i++ {
		if l.Changed[i-1].ID >= l.Changed[i].ID {
			return nil, errors.New("the members are not sorted by ID")
		}
	}
	e := hearsay.TopologyUpdated{
		View: &hearsay.View{Version: l.Version, Hash: uint64(l.Hash), Self: l.Self, ObservedAt: l.ObservedAt, Quarantines: l.Quarantines, Freshness: l.Freshness},
		Full: l.Full, Changed: l.Changed, Quarantined: l.Quarantined,
	}
	for _, m := range l.Changed {
		for _, part := range []struct {
			ids     []string
			members *[]hearsay.Member
		}{{l.Joined, &e.Joined}, {l.Restarted, &e.Restarted}, {l.Left, &e.Left}, {l.Dead, &e.Dead}} {
			if _, ok := slices.BinarySearch(part.ids, m.ID); ok {
				*part.members = append(*part.members, m)
			}
		}
	}
	return e, nil
}

func (l statusLine) event() (hearsay.Event, error) {
	return hearsay.MemberStatusChanged{Member: l.Member, From: l.From, At: l.At}, nil
}

func (l healthLine) event() (hearsay.Event, error) {
	return hearsay.MemberHealthChanged{Member: l.Member, From: l.From, At: l.At}, nil
}

func (l changedLine) event() (hearsay.Event, error) { return l.MemberChanged, nil }

func (l listedLine) event() (hearsay.Event, error) {
	return changes.List{Members: l.Members, Freshness: l.Freshness}, nil
}

func (l convergedLine) event() (hearsay.Event, error) {
	return hearsay.Converged{Version: l.Version, Hash: uint64(l.Hash), Members: l.Members, At: l.At}, nil
}

func (l isolatedLine) event() (hearsay.Event, error) {
	return hearsay.Isolated{Recovered: l.Recovered}, nil
}

func (l majorityLine) event() (hearsay.Event, error) {
	return hearsay.MajorityLost{Live: l.Live, Known: l.Known, Recovered: l.Recovered}, nil
}

func (l returnDelayedLine) event() (hearsay.Event, error) {
	return hearsay.ReturnDelayed{Until: l.Until}, nil
}

func (seedBusyLine) event() (hearsay.Event, error) { return hearsay.SeedBusy{}, nil }

func (l returnedLine) event() (hearsay.Event, error) {
	return hearsay.Returned{Out: time.Duration(l.OutSeconds * float64(time.Second)), Reason: l.Reason}, nil
}

func (l unreachableLine) event() (hearsay.Event, error) {
	return hearsay.AddressUnreachable{Advertised: l.Advertised, Observed: l.Observed, SharedWith: l.SharedWith, Recovered: l.Recovered}, nil
}

func (l fallbackLine) event() (hearsay.Event, error) {
	return hearsay.FallbackRouteUsed{Member: l.Member, Network: l.Network, Fallback: l.Fallback, Recovered: l.Recovered}, nil
}

func (l seedLine) event() (hearsay.Event, error) {
	return hearsay.SeedUnresponsive{Address: l.Address}, nil
}

func (l stateMemoryLine) event() (hearsay.Event, error) {
	return hearsay.StateMemoryExceeded{Limit: l.Limit}, nil
}

func (l sendFailedLine) event() (hearsay.Event, error) {
	return hearsay.SendFailed{Target: l.Target, Err: errors.New(l.Error)}, nil
}

func (l supersededLine) event() (hearsay.Event, error) {
	return hearsay.Superseded{Generation: l.Generation, Address: l.Address, IDInUse: l.IDInUse}, nil
}

func (l evictedLine) event() (hearsay.Event, error) {
	return hearsay.Evicted{Old: l.Old, New: l.New}, nil
}

func (l laggedLine) event() (hearsay.Event, error) { return hearsay.Lagged{Missed: l.Missed}, nil }

func (l endedLine) event() (hearsay.Event, error) { return Ended{Reason: l.Reason}, nil }
