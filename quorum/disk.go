package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/raftlog"
)

// disk writes the log in the background, so that a slow disk delays no renewal. While it fails, the member does not vote. The log in
// memory has all that the member has promised, so the vote is back as soon as that can be written.
type disk struct {
	// file is nil without a directory. While isBusy, it belongs to the writer.
	file      *raftlog.File
	isBusy    bool
	busySince time.Duration
	queue     []write
	// mustSetAside: the next write keeps the present file under another name.
	mustSetAside bool
	// foreign is the log in a file of another node ID, or nil. While it is set, nothing is written.
	foreign *raftlog.Log
	// saved is the identity in the file.
	saved quorumv1.Identity
	// err is the present failure, and retryAt the time of the next attempt.
	err     error
	retryAt time.Duration
	writes  uint64
}

// write is a record, and what may happen when it is on the disk. Without a record, it only waits for the earlier writes.
type write struct {
	record *quorumv1.Record
	then   func()
}

// A write that takes stallPeriods, and at least minStall, counts as failed.
const (
	stallPeriods = 5
	minStall     = 5 * time.Second
)

var errStalled = errors.New("a write does not finish: check the disk")

func (g *Group) isPersistent() bool { return g.disk.file != nil && !g.config.Ephemeral }

// dir returns the directory for the files, or "".
func (g *Group) dir() string {
	return cmp.Or(g.config.Dir, g.runtime.DataDir, g.runtime.SimulatedDataDir)
}

// openDisk reads the log, or begins one.
func (g *Group) openDisk() error {
	g.log = raftlog.New(quorumv1.Identity{Member: g.node.ID(), Replica: g.newID()})
	dir := g.dir()
	if dir == "" || g.config.Expect == 0 {
		return nil
	}
	g.disk.file = raftlog.NewFile(dir, g.node.Cluster(), g.runtime.SimulatedDisk)
	found, err := g.disk.file.Open()
	switch fresh := &g.log.Identity; {
	case errors.Is(err, raftlog.ErrDamaged):
		fresh.Charter, fresh.IsBound = found.Identity.Charter, found.Identity.IsBound
		fresh.LongPeriod, fresh.LongNames = found.Identity.LongPeriod, found.Identity.LongNames
		g.setAside("it is damaged")
	case err != nil:
		return err
	case found.Identity.Replica == 0:
	case found.Identity.Member != fresh.Member:
		fresh.Charter = found.Identity.Charter // so clones found no second group
		fresh.Voters, fresh.VotersIndex = found.Identity.Voters, found.Identity.VotersIndex
		fresh.LongPeriod, fresh.LongNames = found.Identity.LongPeriod, found.Identity.LongNames
		g.disk.foreign = found
	default:
		g.log, g.disk.saved = found, found.Identity
	}
	return nil
}

func (g *Group) setAside(reason string) {
	g.disk.mustSetAside, g.disk.queue = g.disk.file != nil, nil
	g.reporter.discarded, g.reporter.discardedAt = reason, g.now.monotonic
}

// discardLog gives up a log that cannot be trusted. The member stays in its group, as a new candidate.
func (g *Group) discardLog(reason string) {
	g.setAside(reason)
	identity := g.log.Identity
	identity.Replica = g.newID()
	g.replaceLog(identity)
}

// saveWhole replaces the file.
func (g *Group) saveWhole() {
	d := &g.disk
	record, isRetry := g.log.Whole(), d.err != nil
	g.save(record, func() {
		d.saved = *record.Identity
		if isRetry && d.err != nil {
			d.err = nil
			g.startReplica()
		}
	})
}

func (g *Group) save(record *quorumv1.Record, then func()) {
	d := &g.disk
	if d.file == nil || d.foreign != nil || record == nil && !d.isBusy {
		then()
		return
	}
	d.queue = append(d.queue, write{record, then})
	if !d.isBusy {
		g.writeNext()
	}
}

// writeNext begins the first write of the queue.
func (g *Group) writeNext() {
	d := &g.disk
	for len(d.queue) > 0 && !d.isBusy {
		w, mustSetAside := d.queue[0], d.mustSetAside
		d.queue = d.queue[1:]
		if w.record == nil {
			w.then()
			continue
		}
		d.isBusy, d.busySince, d.mustSetAside = true, g.now.monotonic, false
		g.node.Go(func() { g.write(w, mustSetAside) })
	}
}

// write runs without mu.
func (g *Group) write(w write, mustSetAside bool) {
	d := &g.disk
	if simulated := g.runtime.SimulatedDisk; simulated != nil && simulated.SyncTime > 0 {
		g.sleep(context.Background(), simulated.SyncTime)
	}
	err := g.err()
	if err == nil && mustSetAside {
		err = d.file.SetAside()
	}
	if err == nil {
		mustSetAside, err = false, d.file.Write(w.record)
	}
	isHandled := false
	g.do(func() {
		d.isBusy, isHandled = false, true
		d.mustSetAside = d.mustSetAside || mustSetAside
		if err != nil {
			g.failDisk(err)
			return
		}
		d.writes++
		w.then()
		g.writeNext()
	})
	if !isHandled { // the node has stopped, and has left the file to its writer
		d.file.Close()
	}
}

func (g *Group) failDisk(err error) {
	d := &g.disk
	d.err, d.queue, d.retryAt = err, nil, g.in(g.period)
	g.stopReplica()
}

// watchDisk notices a write that hangs, and tries a failed disk again.
func (g *Group) watchDisk() {
	switch d := &g.disk; {
	case d.isBusy && d.err == nil && g.ago(d.busySince) > max(stallPeriods*g.period, minStall):
		g.failDisk(fmt.Errorf("%s: %w", d.file.Path, errStalled))
	case !d.isBusy && d.err != nil && g.isDue(d.retryAt):
		g.saveWhole()
	}
}

func (d *disk) closeIfIdle() {
	if d.file != nil && !d.isBusy {
		d.file.Close()
	}
}
