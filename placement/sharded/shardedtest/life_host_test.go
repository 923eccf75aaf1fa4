package shardedtest_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/sim"
)

// host is a machine of a life.
type host struct {
	*sim.Node
	l    *life
	duty duty
	zone string
	disk *disk
	// program is that of the latest process, or nil after a crash.
	program *program
	// No process starts before downUntil, and the next one takes startTime to open its store.
	downUntil, startTime time.Duration
	fault                diskFault
	clockError           time.Duration
	// blank has the files from before the first start. oldBackup is nil, or lacks a write of each shard that is over a minute old.
	blank, oldBackup *backup
}

type duty int

const (
	server  duty = iota // runs the service, and may vote
	worker              // is a member without the service
	stopped             // keeps its volume, and does not run until an orchestrator says so
	retired             // never runs again
)

const (
	dataDir = "data"
	// untilRepair is the time of a fault that does not end by itself.
	untilRepair = 1000 * time.Hour
	// stopTime limits each step of a clean stop.
	stopTime = 30 * time.Second
)

func (l *life) newHost(duty duty, zone string) *host {
	h := &host{l: l, duty: duty, zone: zone, disk: newDisk()}
	l.hosts = append(l.hosts, h)
	return h
}

// addHost starts a host with a new name.
func (l *life) addHost(duty duty, zone string) *host {
	h := l.newHost(duty, zone)
	h.attach(l.Add(fmt.Sprint("m", len(l.hosts)-1)))
	l.note("%v is added", h)
	return h
}

func (h *host) attach(n *sim.Node) {
	h.Node = n
	h.blank = h.backUp()
	h.ShiftClock(h.l.upTo(time.Second))
}

func (l *life) servers() []*host {
	return filter(l.hosts, func(h *host) bool { return h.duty == server })
}

func (l *life) serversBut(others ...*host) []*host {
	return filter(l.servers(), func(h *host) bool { return !slices.Contains(others, h) })
}

func (l *life) serversIn(zone string) []*host {
	return filter(l.servers(), func(h *host) bool { return h.zone == zone })
}

func (l *life) emptiestZone() string {
	return slices.MinFunc([]string{"a", "b", "c"}[:l.zones], func(a, b string) int { return len(l.serversIn(a)) - len(l.serversIn(b)) })
}

// isSeed reports whether others join through the host. Only an orchestrator changes the seeds.
func (h *host) isSeed() bool { return h.Index() < h.l.seedNodes }

func (h *host) boot(n *sim.Node) {
	if h.program = (&program{host: h}); h.duty == server {
		n.Go(h.program.main)
	}
}

func (h *host) isServing() bool { return h.program.runs() && h.program.service != nil }

func (h *host) isReady() bool {
	if h.l.isOrchestrated {
		return h.isServing() && hearsay.Ready(h) == nil
	}
	return h.isServing() && h.program.isSettled && !h.program.isStopping
}

func (h *host) supervise() {
	if h.duty != retired && h.duty != stopped && !h.Running() && h.l.Now() >= h.downUntil {
		h.l.note("%v starts", h)
		h.Start()
	}
}

func (h *host) crash(d time.Duration) {
	h.l.note("%v crashes", h)
	h.program, h.downUntil = nil, max(h.downUntil, h.l.Now()+d)
	h.Crash()
}

// stop begins a clean stop.
func (h *host) stop(d time.Duration) {
	p := h.program
	if h.downUntil = max(h.downUntil, h.l.Now()+d); p.runs() && !p.isStopping {
		h.l.note("%v stops", h)
		p.isStopping = true
		h.Go(p.shutDown)
	}
}

func (h *host) stopAndWait() {
	h.stop(untilRepair)
	h.l.until("the stop of "+h.ID(), 3*stopTime, func() bool { return !h.Running() })
}

func (h *host) startAndWait() {
	h.downUntil = 0
	h.l.until("the readiness of "+h.ID(), wholeLimit, h.isReady)
}

func (h *host) sleep(d time.Duration) {
	ctx, cancel := h.WithTimeout(context.Background(), d)
	defer cancel()
	_ = h.Await(ctx, func() bool { return false }) // it ends with ctx
}

// backup has the files of a host. It leaves out the log of the quorum.
type backup struct {
	disk             *disk
	restoreStateFile func()
}

func (h *host) backUp() *backup { return &backup{h.disk.clone(), h.BackUpStateFile()} }

// restoreStore replaces the store of a host that is down.
func (h *host) restoreStore(b *backup) {
	h.l.note("%v gets a store with %d keys", h, len(b.disk.data))
	h.disk, h.l.hasLoss = b.disk.clone(), true
}

// restoreAll replaces all files of a host that is down.
func (h *host) restoreAll(b *backup) {
	h.restoreStore(b)
	h.l.note("%v loses its vote", h)
	b.restoreStateFile()
	h.quorumLog().Bytes = nil
}

// discardVolume deletes all files of a host that has stopped. That must be no loss.
func (h *host) discardVolume() {
	h.l.note("the volume of %v is discarded", h)
	h.disk = newDisk()
	h.blank.restoreStateFile()
	h.quorumLog().Bytes = nil
	h.clusterStateFile().Bytes = nil
}

// staleBackup returns files that are known not to be current.
func (h *host) staleBackup() *backup {
	if h.oldBackup == nil || h.l.oneIn(3) {
		return h.blank
	}
	return h.oldBackup
}

func (h *host) quorumLog() *logfile.Memory {
	return nodeapi.Of(h).SimulatedDisk.File(filepath.Join(dataDir, logfile.QuorumName))
}

func (h *host) clusterStateFile() *logfile.Memory {
	return nodeapi.Of(h).SimulatedDisk.File(filepath.Join(dataDir, logfile.DefaultName))
}
