package frame

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// Sample is the state of the observed nodes at one time.
type Sample struct {
	At      time.Time
	Cluster string
	// Views has the latest view of each observed node. The nodes must be responsive.
	Views []*hearsay.View
	// Processes has all processes, if their true state is known: the source has started
	// them. It is empty for other clusters.
	Processes []Process
	Traffic   Traffic
	// Agreement is that of the node, if there is only one view.
	Agreement hearsay.Agreement
	// Findings are those of the node, if there is only one view.
	Findings []hearsay.Finding
	// ClusterState has the gauges of package clusterstate, if there is only one view and its node has a store.
	ClusterState map[string]float64
	// Quorum is nil unless there is only one view, and its node takes part in a quorum.
	Quorum *Quorum
	// Placements are sorted by name.
	Placements []Placement
	// Calls are the open calls of the observed nodes, each once.
	Calls []hearsay.OpenCall
	// Metadata asks the node of the first view for the roles and labels of the members, by ID. A simulation
	// has no such function.
	Metadata func(ctx context.Context) (map[string]*hearsay.Metadata, error)
}

// Process is the true state of a process, independent of all views.
type Process struct {
	ID, Zone string
	State    ProcessState
	// IsAway reports whether a simulated split separates the process from the others.
	IsAway bool
}

// ProcessState is the state of a process.
type ProcessState string

// The states of a process.
const (
	ProcessRunning ProcessState = "running"
	ProcessPaused  ProcessState = "paused"
	ProcessStopped ProcessState = "stopped"
)

// Traffic has the counters of all observed nodes together.
type Traffic struct {
	SentBytes     uint64 `json:"sent_bytes"`
	ReceivedBytes uint64 `json:"received_bytes"`
	// RoundTrip is the mean round-trip time of probes in milliseconds, or 0 if unknown.
	RoundTrip float64 `json:"round_trip"`
	// The counters of calls are those of hearsay.Stats. Most calls are too short to be in a sample.
	CallsStarted uint64 `json:"calls_started,omitempty"`
	CallsFailed  uint64 `json:"calls_failed,omitempty"`
	CallsHandled uint64 `json:"calls_handled,omitempty"`
}

// Frame is the state of a cluster, as the page draws it.
type Frame struct {
	// At is the time in milliseconds.
	At      int64  `json:"at"`
	Cluster string `json:"cluster"`
	// Self is the ID of a node, if the frame shows only its view.
	Self string `json:"self,omitempty"`
	// Members are sorted by ID.
	Members []Member `json:"members"`
	// Groups has the IDs of the observed nodes. The nodes of a group see the same live
	// members. The groups are sorted by their first node.
	Groups [][]string `json:"groups"`
	// Changes has the changes since the last frame, the oldest first.
	Changes   []Change          `json:"changes,omitempty"`
	Traffic   Traffic           `json:"traffic"`
	Agreement hearsay.Agreement `json:"agreement"`
	Findings  []hearsay.Finding `json:"findings,omitempty"`
	// ClusterState is that of the Sample.
	ClusterState map[string]float64 `json:"cluster_state,omitempty"`
	// Quorum is that of the Sample.
	Quorum *Quorum `json:"quorum,omitempty"`
	// Mistakes counts from the first frame on.
	Mistakes Mistakes `json:"mistakes"`
	// Shards has the shards of all placements. It is nil if no owner has changed since the
	// last frame.
	Shards []Shards `json:"shards"`
	// Calls has the oldest of the open calls, and OpenCalls is the number of all.
	Calls     []Call `json:"calls,omitempty"`
	OpenCalls int    `json:"open_calls,omitempty"`
}

// Member is a member of the cluster. Its status is that in the views of other nodes.
type Member struct {
	ID          string         `json:"id"`
	Zone        string         `json:"zone,omitempty"`
	Status      hearsay.Status `json:"status"`
	Returning   bool           `json:"returning,omitempty"`
	Unreachable bool           `json:"unreachable,omitempty"`
	Health      hearsay.Health `json:"health,omitempty"`
	Accusers    []string       `json:"accusers,omitempty"`
	Address     string         `json:"address,omitempty"`
	Generation  string         `json:"generation"`
	// FailingServices has the services of a live member that are degraded or unhealthy.
	FailingServices map[string]hearsay.Health `json:"failing_services,omitempty"`
	// Process and IsAway are those of Process, or empty.
	Process ProcessState `json:"process,omitempty"`
	IsAway  bool         `json:"away,omitempty"`
	// worst is the status in the view that shows the member worst.
	worst hearsay.Status
}

// settleTime is how long different views must last to form different groups. Each
// change of the cluster needs some time to reach all nodes.
const settleTime = time.Second

// Recorder computes successive frames. The zero value is ready to use.
type Recorder struct {
	views     []*hearsay.View
	processes []Process
	members   []Member
	mistakes  Mistakes
	// groups are the groups that lasted for settleTime. latest are the present ones, which
	// began at latestSince.
	groups, latest [][]string
	latestSince    time.Time
	// placements are those of the last sample. hasShards: there was one.
	placements []Placement
	hasShards  bool
	// listed are the placements up to which the changes have the moves, and movedAt is when an owner last changed.
	listed  []Placement
	movedAt time.Time
	// hadCalls: the last sample had open calls.
	hadCalls bool
	// quorum is that of the last sample.
	quorum *Quorum
}

// Next returns the frame of a sample. isNew reports whether it shows other members,
// groups, calls, changes or another quorum than the last frame.
func (r *Recorder) Next(s Sample) (f *Frame, isNew bool) {
	isFirst := r.members == nil
	f = &Frame{At: s.At.UnixMilli(), Cluster: s.Cluster, Traffic: s.Traffic, Agreement: s.Agreement, Findings: s.Findings, ClusterState: s.ClusterState}
	if len(s.Views) == 1 {
		f.Self = s.Views[0].Self
	}
	viewsChanged := isFirst || !slices.Equal(r.views, s.Views)
	if viewsChanged {
		r.views = slices.Clone(s.Views)
		if latest := groupsOf(s.Views); !reflect.DeepEqual(latest, r.latest) {
			r.latest, r.latestSince = latest, s.At
		}
	}
	isSettled := len(r.latest) < 2 || s.At.Sub(r.latestSince) >= settleTime
	groupsChanged := isSettled && !reflect.DeepEqual(r.latest, r.groups)
	if groupsChanged || isFirst {
		f.Changes, r.groups = groupChanges(f.At, r.groups, r.latest), r.latest
	}
	if viewsChanged || groupsChanged || !slices.Equal(r.processes, s.Processes) {
		members := WithProcesses(membersOf(s.Views, r.groups), s.Processes)
		if !isFirst {
			f.Changes = append(memberChanges(f.At, r.members, members), f.Changes...)
			r.mistakes.add(r.members, members)
		}
		isNew = isFirst || groupsChanged || !reflect.DeepEqual(r.members, members)
		r.processes, r.members = slices.Clone(s.Processes), members
	}
	shards, moves := r.nextShards(s)
	f.Shards, f.Changes = shards, append(f.Changes, moves...)
	f.Members, f.Groups, f.Mistakes = r.members, r.groups, r.mistakes
	f.Calls, f.OpenCalls = oldestCalls(s.Calls), len(s.Calls)
	callsChanged := r.hadCalls || f.OpenCalls > 0 // an open call ages
	r.hadCalls = f.OpenCalls > 0
	f.Quorum = s.seenQuorum()
	quorumChanged := !reflect.DeepEqual(r.quorum, f.Quorum)
	r.quorum = f.Quorum
	return f, isNew || shards != nil || len(moves) > 0 || callsChanged || quorumChanged
}

// groupsOf returns the IDs of the nodes with equal views.
func groupsOf(views []*hearsay.View) [][]string {
	byHash := make(map[uint64][]string)
	for _, v := range views {
		byHash[v.Hash] = append(byHash[v.Hash], v.Self)
	}
	groups := make([][]string, 0, len(byHash))
	for _, ids := range byHash {
		slices.Sort(ids)
		groups = append(groups, ids)
	}
	slices.SortFunc(groups, func(a, b []string) int { return cmp.Compare(a[0], b[0]) })
	return groups
}

// membersOf returns the members in all views, sorted by ID. The nodes in the group of a
// member determine its status, or those of the largest group if it has no group.
func membersOf(views []*hearsay.View, groups [][]string) []Member {
	var largest []*hearsay.View
	groupOf := make(map[string][]*hearsay.View)
	for _, ids := range groups {
		var group []*hearsay.View
		for _, v := range views {
			if _, isIn := slices.BinarySearch(ids, v.Self); isIn {
				group = append(group, v)
			}
		}
		if len(group) > len(largest) {
			largest = group
		}
		for _, id := range ids {
			groupOf[id] = group
		}
	}
	ids, hashes := make(map[string]bool), make(map[uint64]bool)
	for _, v := range views {
		if hashes[v.Hash] {
			continue // it has the same members as an earlier view
		}
		hashes[v.Hash] = true
		for m := range v.Members() {
			ids[m.ID] = true
		}
		for m := range v.Gone() {
			ids[m.ID] = true
		}
	}
	members := make([]Member, 0, len(ids))
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		seenBy := groupOf[id]
		if len(seenBy) < 2 { // there is no other node in its group
			seenBy = largest
		}
		if m := memberOf(id, seenBy); m.Status != hearsay.StatusUnknown {
			members = append(members, m)
		}
	}
	return members
}

// memberOf combines the views of several nodes of a member. The member is suspect or dead
// when all of them see it so. Otherwise it would change back and forth while a change
// spreads. The member's own view counts only if it is the only one.
func memberOf(id string, views []*hearsay.View) Member {
	var best hearsay.Member
	var accusers []string
	var worst hearsay.Status
	for _, v := range views {
		m, isKnown := v.Get(id)
		if !isKnown || v.Self == id && len(views) > 1 {
			continue
		}
		accusers, worst = append(accusers, m.Accusers...), max(worst, m.Status)
		if best.ID == "" || m.Status < best.Status || m.Status == best.Status && m.Generation > best.Generation {
			best = m
		}
	}
	slices.Sort(accusers)
	m := Member{ID: id, Zone: best.Zone, Status: best.Status, Health: best.Health, Accusers: slices.Compact(accusers), Generation: best.Generation.String(), worst: worst}
	m.Returning, m.Unreachable = best.Returning, best.Unreachable
	m.FailingServices = failingServices(best)
	if len(best.Endpoints) > 0 {
		m.Address = best.Endpoints[0].Network + " " + best.Endpoints[0].Address.String()
	}
	return m
}

func failingServices(m hearsay.Member) map[string]hearsay.Health {
	failing := maps.Clone(m.ServiceHealth)
	maps.DeleteFunc(failing, func(_ string, health hearsay.Health) bool { return !isAiling(health) })
	if len(failing) == 0 || !m.Status.Live() {
		return nil
	}
	return failing
}

// WithProcesses adds the true states of all processes to the members, which are sorted by
// ID. A process that no node knows yet becomes a joining member.
func WithProcesses(members []Member, processes []Process) []Member {
	for _, p := range processes {
		i, isKnown := slices.BinarySearchFunc(members, p.ID, func(m Member, id string) int { return cmp.Compare(m.ID, id) })
		if !isKnown {
			members = slices.Insert(members, i, Member{ID: p.ID, Zone: p.Zone, Status: hearsay.StatusJoining})
		}
		members[i].Process, members[i].IsAway = p.State, p.IsAway
	}
	return members
}
