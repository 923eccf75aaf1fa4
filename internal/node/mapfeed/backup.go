package mapfeed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/data/backupfile"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
)

// This file writes a backup. It reads the maps in rounds, each of which asks all leaseholders at once. It ends with a round that
// finds no change. Each shard was then unchanged, under one lease, from its answer in the round before until its answer in that one.
// All these spans contain the moment between the two rounds, so the file has the maps of that moment. No clock is assumed.
//
// To make such a round likely, the leaseholders hold their writes for the last rounds. That proves nothing, since a hold ends by itself.

const (
	// roundsInHold is the number of rounds that one hold gets to find no change.
	roundsInHold = 4
	// patience is how long a backup tries to find its instant, once it has read all keys.
	patience = 5 * time.Minute
	// A leaseholder serves for nine times as long as it has held its writes. The pause after an attempt is up to maxPause.
	pauseFactor = 9
	maxPause    = 8 * time.Second
	// releaseTimeout limits the round that ends a hold.
	releaseTimeout = time.Second
)

// Source is a map of a backup.
type Source struct {
	backupfile.Map
	Leaseholders Map
}

// State is the cluster state of a backup. It gathers all writes so far, and returns a function that writes the state as it is then.
type State func(context.Context) (write func(io.Writer) error, _ error)

// Backup writes some maps as they were at one instant, and the cluster state unless that is nil. It returns the number of their keys.
// It needs memory for each key, but not for the values. After an error, readers refuse the output.
func Backup(ctx context.Context, node hearsay.AnyNode, w io.Writer, sources []Source, state State, omits string) (keys int, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	header := backupfile.Header{
		ID: strconv.FormatUint(hearsay.RuntimeOf(node).Rand().Uint64(), 16), Time: node.Now().UTC().Truncate(time.Second),
		Maps: []backupfile.Map{}, HasState: state != nil, Omits: omits,
	}
	for _, s := range sources {
		header.Maps = append(header.Maps, s.Map)
	}
	file, err := backupfile.Begin(w, header)
	if err != nil {
		return 0, err
	}
	b := &backup{ctx: ctx, node: node, state: state, names: map[*replica]string{}}
	for _, s := range sources {
		r := &replica{ctx: ctx, node: node, m: s.Leaseholders, emit: func(record mapsv1.Record, existed bool) error {
			if record.Version == 0 {
				keys--
			} else if !existed {
				keys++
			}
			return file.Add(backupfile.Record{
				Map: s.Name, Key: record.Key, Message: record.Message, Expires: record.Expires, Amends: existed, IsRemoved: record.Version == 0,
			})
		}}
		b.names[r] = s.Name
		for _, shards := range r.begin() {
			b.polls = append(b.polls, &poll{of: r, shards: shards})
		}
	}
	if err := b.run(); err != nil {
		file.Fail(err)
		return keys, err
	}
	return keys, file.End(b.writeState)
}

// backup is one call of Backup.
type backup struct {
	ctx   context.Context
	node  hearsay.AnyNode
	state State
	names map[*replica]string
	// polls has the shards of all maps, grouped for the next round.
	polls []*poll
	// writeState is the result of the last call of state.
	writeState func(io.Writer) error
}

// outcome is what a round has found. Later values are worse.
type outcome int

const (
	unchanged outcome = iota
	// caughtUp: the reader has all changes up to the answers.
	caughtUp
	// behind: it has yet to read some.
	behind
)

var errTooBusy = errors.New("the maps have not stood still for a moment, because they change faster than this member can read them, " +
	"or a member is slow: take the backup on a member that runs them, or at a quieter time")

func (b *backup) run() error {
	var giveUp time.Time
	for {
		found, err := b.round(mapsv1.HoldNone)
		if err != nil {
			return err
		}
		if giveUp.IsZero() && b.hasListedAll() {
			giveUp = b.node.Now().Add(patience)
		} else if !giveUp.IsZero() && b.node.Now().After(giveUp) {
			return errTooBusy
		}
		if found == behind {
			continue
		}
		began := b.node.Now()
		isCut, err := b.tryCut()
		b.release()
		if isCut || err != nil {
			return err
		}
		sleep(b.ctx, b.node, min(pauseFactor*b.node.Now().Sub(began).Abs(), maxPause))
	}
}

func (b *backup) hasListedAll() bool {
	isUnlisted := func(s shard) bool { return s.position.Tenure == 0 }
	return !slices.ContainsFunc(b.polls, func(p *poll) bool { return slices.ContainsFunc(p.of.shards, isUnlisted) })
}

// tryCut holds the writes, and reports whether it has found the instant.
func (b *backup) tryCut() (isCut bool, err error) {
	found, err := b.round(mapsv1.HoldBegin)
	for i := 0; i < roundsInHold && err == nil && !isCut; i++ {
		wasCaughtUp := found != behind
		if b.state != nil && wasCaughtUp {
			if b.writeState, err = b.state(b.ctx); err != nil {
				return false, err
			}
		}
		found, err = b.round(mapsv1.HoldNone)
		isCut = wasCaughtUp && found == unchanged
	}
	return isCut && err == nil, err
}

// release ends the holds, and ignores what has changed since. A hold that it misses ends by itself.
func (b *backup) release() {
	ctx, cancel := b.node.WithTimeout(context.WithoutCancel(b.ctx), releaseTimeout)
	defer cancel()
	var answers arrivals
	for _, p := range b.polls {
		request := p.of.pollFor(p.shards[:1])
		request.Hold = mapsv1.HoldEnd
		answers.send(ctx, &poll{of: p.of}, request, 0)
	}
	for range b.polls {
		if _, err := answers.next(ctx, b.node); err != nil {
			return
		}
	}
}

// round polls each shard once, and writes the changes.
func (b *backup) round(hold mapsv1.Hold) (found outcome, _ error) {
	var answers arrivals
	var next []*poll
	open := 0
	send := func(of *replica, shards []uint32) {
		request := of.pollFor(shards)
		request.Hold = hold
		answers.send(b.ctx, &poll{of: of, shards: shards}, request, 0)
		open++
	}
	for _, p := range b.polls {
		send(p.of, p.shards)
	}
	for ; open > 0; open-- {
		p, err := answers.next(b.ctx, b.node)
		if err != nil {
			return found, err
		}
		var covered, others []uint32
		if err = p.err; err == nil {
			covered, others, err = p.of.apply(p.shards, p.changes)
		}
		if err != nil {
			return found, fmt.Errorf("map %q: shard %d: %w", b.names[p.of], p.shards[0], err)
		}
		if len(others) > 0 {
			send(p.of, others)
		}
		found = max(found, outcomeOf(p.changes))
		next = regroup(next, &poll{of: p.of, shards: covered, holder: p.changes.Holder})
	}
	b.polls = next
	return found, nil
}

func outcomeOf(changes *mapsv1.Changes) outcome {
	switch {
	case changes.HasMore || slices.ContainsFunc(changes.Positions, func(p mapsv1.Position) bool { return p.IsReset }):
		return behind
	case len(changes.Records) > 0:
		return caughtUp
	}
	return unchanged
}

// regroup adds the shards of a poll to another of the same map and holder, or else adds the poll.
func regroup(polls []*poll, p *poll) []*poll {
	ofMap := slices.DeleteFunc(slices.Clone(polls), func(other *poll) bool { return other.of != p.of })
	if other := roomFor(p.shards, p.holder, ofMap); other != nil {
		other.shards = append(other.shards, p.shards...)
		return polls
	}
	return append(polls, p)
}
