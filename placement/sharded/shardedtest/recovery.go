package shardedtest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/placement"
)

// The limits of a recovery count from the end of the last fault.
const (
	// operatorTime is how long the operator leaves the shards to find their data.
	operatorTime = 30 * time.Second
	// servingTime is the time after which each key must be served.
	servingTime = 90 * time.Second
	// restoringTime is the time after which each shard must have all its replicas. Those on the disk of a member that is gone
	// are replaced after two minutes.
	restoringTime = 5 * time.Minute
)

// recover waits until the service is whole, and returns the keys that it does not serve in time, with an error.
func (r *run) recover() (unserved []string, err error) {
	began := r.now()
	if unserved, err = r.awaitServed(began); err != nil {
		return unserved, err
	}
	if err := r.awaitRestored(began + restoringTime); err != nil {
		return nil, err
	}
	r.note("all shards have their replicas")
	r.referee.beginRound()
	return nil, nil
}

// awaitServed reads each key. It accepts the loss of data that the faults may have destroyed, as an operator would.
func (r *run) awaitServed(began time.Duration) (unserved []string, err error) {
	for unserved = r.Keys; ; {
		var last error
		if unserved, last, err = r.load.read(unserved); err != nil || len(unserved) == 0 {
			return nil, err
		}
		key := unserved[len(unserved)-1]
		if r.now() > began+servingTime {
			return unserved, &violation{key, fmt.Sprintf("key %.40q is not served %v after the last fault: %s\nfindings: %q",
				key, servingTime, strings.TrimSpace(last.Error()), r.findings())}
		}
		r.operate(began)
		if err := r.cluster.Run(time.Second); err != nil {
			return nil, err
		}
	}
}

// awaitRestored waits until all members have agreed on a settled table for long enough. That covers the work which a table does
// not show: a retry, and some round trips.
func (r *run) awaitRestored(end time.Duration) error {
	var epoch uint64
	for since := r.now(); r.now() < since+2*time.Second+20*r.link.Latency; {
		if r.now() > end {
			return fmt.Errorf("the members are not ready with all replicas %v after the last fault\nfindings: %q", restoringTime, r.findings())
		}
		r.operate(end - restoringTime)
		if err := r.cluster.Run(stepTime); err != nil {
			return err
		}
		if table := r.settledTable(); table == nil {
			since = r.now()
		} else if table.Epoch() != epoch {
			since, epoch = r.now(), table.Epoch()
		}
	}
	return nil
}

// settledTable returns the table of the members if all are ready, own shards in it, and have their replicas. Else it returns nil.
func (r *run) settledTable() *placement.Table {
	members := r.members(anyMember)
	table := members[0].table()
	isBehind := func(m *Member) bool { return !m.isReady() || m.table().Epoch() != table.Epoch() }
	if slices.ContainsFunc(members, isBehind) || len(table.Members()) != len(members) || !table.Settled() {
		return nil
	}
	return table
}

// operate accepts the loss at each member whose shards still wait for data, if the faults may have destroyed some.
func (r *run) operate(began time.Duration) {
	mayHaveLoss := false
	for shard := range r.shards {
		mayHaveLoss = mayHaveLoss || r.referee.mayBeDestroyed(shard)
	}
	if !mayHaveLoss || r.now() < began+operatorTime {
		return
	}
	for _, m := range r.members(func(m *Member) bool { return slices.Contains(m.findings(), "shard_data_missing") }) {
		r.note("the operator accepts the loss at %v", m.Node)
		if r.referee.acceptedAt == 0 {
			r.referee.acceptedAt = r.now()
		}
		m.acceptLoss()
	}
}

// findings returns the kinds of the findings of all members.
func (r *run) findings() (kinds []string) {
	for _, m := range r.members(anyMember) {
		kinds = append(kinds, m.findings()...)
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}
