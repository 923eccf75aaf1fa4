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

// disk writes Group.log to its file, one write at a time and in the background, so that a slow disk delays no renewal.
//
// Raft requires that a member acknowledges a vote or an entry only when it is durable. So each write has a callback,
// which sends such acknowledgements. If a write fails, the callbacks are dropped, and the member stops voting. The log in
// memory still has all that the member has acknowledged, so it may vote again as soon as it has written the whole log.
type disk struct {
	// file is nil on a member that is no candidate or has no directory. While isBusy is true, only the writing goroutine
	// uses it.
	file   *raftlog.File
	isBusy bool
	// busySince is the monotonic time at which that write began.
	busySince time.Duration
	// isOptional is that field of the write.
	isOptional bool
	// queue has the writes that have not begun, in order.
	queue []write
	// mustSetAside is true if the next write must first rename the present file, which is then kept but no longer used.
	mustSetAside bool
	// otherNodeLog is the log that was read from the file if another node ID wrote it, and otherwise nil. While it is set,
	// nothing is written.
	otherNodeLog *raftlog.Log
	// saved is the identity in the file.
	saved quorumv1.Identity
	// savedSnapshot is the index of the snapshot in the file, or 0.
	savedSnapshot uint64
	// err is the failure that keeps the member from voting, or nil.
	err error
	// retryAt is the monotonic time of the next attempt after a failure.
	retryAt time.Duration
	// writes counts the successful writes, for the metrics.
	writes uint64
}

// write is an entry of the queue.
type write struct {
	// record is what to write. If it is nil, the entry only waits for the earlier writes.
	record *quorumv1.Record
	// then runs under Group.mu once the record and all earlier ones are durable.
	then func()
	// isOptional: no vote rests on the record, so its failure only drops the callback.
	isOptional bool
}

// A write that takes stallIntervals, and at least minStall, counts as failed.
const (
	stallIntervals = 5
	minStall       = 5 * time.Second
)

var errStalled = errors.New("a write does not finish: check the disk")

// isPersistent reports whether the member's log outlasts a clean stop.
func (g *Group) isPersistent() bool { return g.disk.file != nil && !g.config.Ephemeral }

// dir returns the directory for the files, or "".
func (g *Group) dir() string {
	return cmp.Or(g.config.Dir, g.runtime.DataDir, g.runtime.SimulatedDataDir)
}

// openDisk sets g.log from the file. Without a usable file, the member gets an empty log with a new Raft ID.
func (g *Group) openDisk() error {
	g.log = raftlog.New(quorumv1.Identity{Member: g.node.ID(), Replica: g.newID()})
	dir := g.dir()
	// A member with Expect 0 never votes, and so needs no file.
	if dir == "" || g.config.Expect == 0 {
		return nil
	}
	g.disk.file = raftlog.NewFile(dir, g.node.Cluster(), g.runtime.SimulatedDisk)
	found, err := g.disk.file.Open()
	switch fresh := &g.log.Identity; {
	case errors.Is(err, raftlog.ErrDamaged):
		// The log may lack what its Raft ID has acknowledged. The member stays in its group, but as a new candidate.
		// Charter identifies the group, and IsBound records that the member has had a lease of it. LongPeriod and LongNames
		// summarize the locks with a TTL (ttl_predecessor.go).
		fresh.Charter = found.Identity.Charter
		fresh.IsBound = found.Identity.IsBound
		fresh.LongPeriod = found.Identity.LongPeriod
		fresh.LongNames = found.Identity.LongNames
		g.setAside("it is damaged")
	case err != nil:
		return err
	case found.Identity.Replica == 0: // the file is new, so the empty log is right
	case found.Identity.Member != fresh.Member:
		fresh.Charter = found.Identity.Charter // keeps members with cloned disks from founding a second group
		fresh.Voters = found.Identity.Voters
		fresh.VotersIndex = found.Identity.VotersIndex
		fresh.LongPeriod = found.Identity.LongPeriod
		fresh.LongNames = found.Identity.LongNames
		g.disk.otherNodeLog = found
	default:
		g.log = found
		g.disk.saved = found.Identity
	}
	return nil
}

// setAside drops the pending writes, and makes the next write begin a new file. reason appears in a finding.
func (g *Group) setAside(reason string) {
	g.disk.mustSetAside = g.disk.file != nil
	g.disk.queue = nil
	g.reporter.discarded = reason
	g.reporter.discardedAt = g.now.monotonic
}

// discardLog gives up a log that cannot be trusted. The member stays in its group, as a new candidate.
func (g *Group) discardLog(reason string) {
	g.setAside(reason)
	identity := g.log.Identity
	identity.Replica = g.newID()
	identity.Beat = 0
	g.replaceLog(identity)
}

// saveWhole queues a write that replaces the file with the identity and the whole log. If it is queued after a failure,
// its success lets the member vote again.
func (g *Group) saveWhole() {
	d := &g.disk
	record := g.log.Whole()
	snapshot, _ := g.log.Snapshot() // a log in memory does not fail
	isRetry := d.err != nil
	g.save(record, func() {
		d.saved = *record.Identity
		d.savedSnapshot = snapshot.GetMetadata().GetIndex()
		if isRetry && d.err != nil {
			d.err = nil
			g.startReplica()
		}
	})
}

// save queues record, which may be nil, and calls then when it and all earlier records are durable. A member that writes
// no file calls then at once.
func (g *Group) save(record *quorumv1.Record, then func()) {
	d := &g.disk
	isNothingPending := record == nil && !d.isBusy
	if d.file == nil || d.otherNodeLog != nil || isNothingPending {
		then()
		return
	}
	d.queue = append(d.queue, write{record: record, then: then})
	if !d.isBusy {
		g.writeNext()
	}
}

// trySave is save for a record that the member can do without, on a disk that is not busy. So a full disk does not take the vote from an
// idle group.
func (g *Group) trySave(record *quorumv1.Record, then func()) {
	g.disk.queue = append(g.disk.queue, write{record: record, then: then, isOptional: true})
	g.writeNext()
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
		d.isBusy = true
		d.busySince = g.now.monotonic
		d.isOptional = w.isOptional
		d.mustSetAside = false
		g.node.Go(func() { g.write(w, mustSetAside) })
	}
}

// write performs one write in its own goroutine, without mu, and then handles the result under mu.
func (g *Group) write(w write, mustSetAside bool) {
	d := &g.disk
	if simulated := g.runtime.SimulatedDisk; simulated != nil && simulated.SyncTime > 0 {
		g.sleep(context.Background(), simulated.SyncTime)
	}
	err := g.writeWhileRunning(func() error {
		if mustSetAside {
			if err := d.file.SetAside(); err != nil {
				return err
			}
			mustSetAside = false
		}
		return d.file.Write(w.record)
	})
	isHandled := false
	g.do(func() {
		d.isBusy = false
		isHandled = true
		if mustSetAside { // the renaming has failed, so the next write must repeat it
			d.mustSetAside = true
		}
		if err != nil && !w.isOptional {
			g.failDisk(err)
			return
		}
		if err == nil {
			d.writes++
			w.then()
		}
		g.writeNext()
	})
	if !isHandled { // the node has stopped, and Group.stop does not close a busy file
		d.file.Close()
	}
}

// writeWhileRunning calls write unless the node has stopped. The node's end waits for it, so that the program can remove or copy the
// directory after Close.
func (g *Group) writeWhileRunning(write func() error) error {
	if g.runtime.DelayEnd != nil {
		release := g.runtime.DelayEnd()
		defer release()
	}
	if err := g.err(); err != nil {
		return err
	}
	return write()
}

// failDisk stops the member from voting until watchDisk has rewritten the file.
func (g *Group) failDisk(err error) {
	d := &g.disk
	d.err = err
	d.queue = nil
	d.retryAt = g.in(g.interval)
	g.stopReplica()
}

// watchDisk notices a write that hangs, and tries a failed disk again.
func (g *Group) watchDisk() {
	switch d := &g.disk; {
	case d.isBusy && d.isOptional && len(d.queue) == 0: // nothing waits for it
	case d.isBusy && d.err == nil && g.ago(d.busySince) > max(stallIntervals*g.interval, minStall):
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
