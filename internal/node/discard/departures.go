package discard

import (
	"cmp"
	"slices"

	discardv1 "github.com/hearsay-gossip/hearsay/internal/node/discard/gen/hearsay/discard/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// maxDepartures is the number of members that a node remembers. With the longest IDs, they add 35 KiB to its state file.
const maxDepartures = 256

// departures has the last sighting of each member that has stopped, the oldest first. A view forgets such a member after an hour,
// and a process that starts later never hears of it. But its volume may be kept until the end of a long deployment.
//
// A member stays in the list when it runs again, so that its earlier leave does not vouch for what it writes then.
type departures struct {
	list []discardv1.Departure
	// encoded is the list as a discardv1.Departures, or nil after a change.
	encoded []byte
}

// compareSightings orders two reports about one member. The greater one counts.
func compareSightings(a, b discardv1.Sighting) int {
	return cmp.Or(cmp.Compare(a.Generation, b.Generation), cmp.Compare(a.Fate, b.Fate))
}

func (d *departures) index(id string) int {
	return slices.IndexFunc(d.list, func(e discardv1.Departure) bool { return e.Member == id })
}

// latest combines what a view shows of a member with what the list has.
func (d *departures) latest(id string, shown discardv1.Sighting) discardv1.Sighting {
	i := d.index(id)
	if i < 0 {
		return shown
	}
	known := discardv1.Sighting{Generation: d.list[i].Generation, Fate: d.list[i].Fate, Volume: d.list[i].Volume}
	// An ID that the cluster has forgotten counts its runs from 1 again on a new volume. Here such a run gets a later number.
	switch was, is := records.Generation(known.Generation), records.Generation(shown.Generation); {
	case is.Nonce() == was.Nonce():
		shown.Generation = max(shown.Generation, known.Generation)
	case shown.Fate == discardv1.FateRunning && is.Counter() <= was.Counter():
		shown.Generation = uint64(records.NewGeneration(was.Counter()+1, is.Nonce()))
	}
	result := slices.MaxFunc([]discardv1.Sighting{known, shown}, compareSightings)
	result.Volume = combineVolumes(known, shown)
	return result
}

// isAbout reports whether the list has, or should have, a member of which a view shows something.
func (d *departures) isAbout(id string, shown discardv1.Sighting) bool {
	if shown.Fate == discardv1.FateRunning {
		return d.index(id) >= 0
	}
	return shown.Fate != discardv1.FateUnknown
}

// note takes what a view shows of a member.
func (d *departures) note(id string, shown discardv1.Sighting) {
	if !d.isAbout(id, shown) {
		return
	}
	i, s := d.index(id), d.latest(id, shown)
	if s.Fate == discardv1.FateRunning {
		s.Fate = discardv1.FateVanished // unless this node sees it leave
	}
	next := discardv1.Departure{Member: id, Generation: s.Generation, Fate: s.Fate, Volume: s.Volume}
	if i >= 0 {
		if d.list[i].Equal(&next) {
			return
		}
		d.list = slices.Delete(d.list, i, i+1)
	}
	d.set(append(d.list, next))
}

// restore adds the list from the state file. A member that had left may have run again while this node was down, and all others
// too. So only a running member can vouch for a clean leave.
func (d *departures) restore(encoded []byte) {
	var saved discardv1.Departures
	if saved.Unmarshal(encoded) != nil {
		return
	}
	for i, e := range saved.Departures {
		if e.Fate == discardv1.FateLeft {
			saved.Departures[i].Fate = discardv1.FateVanished
		}
	}
	d.merge(saved.Departures)
}

// merge adds the list of another member. It ignores what is invalid.
func (d *departures) merge(other []discardv1.Departure) {
	var older departures
	for _, e := range other[max(len(other)-maxDepartures, 0):] {
		hasStopped := e.Fate == discardv1.FateVanished || e.Fate == discardv1.FateLeft || e.Fate == discardv1.FateLeftWithState
		if !hasStopped || CheckMembers([]string{e.Member}) != nil {
			continue
		}
		into := &older
		if d.index(e.Member) >= 0 {
			into = d
		}
		into.note(e.Member, discardv1.Sighting{Generation: e.Generation, Fate: e.Fate, Volume: e.Volume})
	}
	d.set(append(older.list, d.list...))
}

func (d *departures) set(list []discardv1.Departure) {
	d.list, d.encoded = slices.Delete(list, 0, max(len(list)-maxDepartures, 0)), nil
}

// encode returns the list as a discardv1.Departures. The result never changes.
func (d *departures) encode() []byte {
	if d.encoded == nil && len(d.list) > 0 {
		d.encoded = (&discardv1.Departures{Departures: d.list}).AppendTo(nil)
	}
	return d.encoded
}
