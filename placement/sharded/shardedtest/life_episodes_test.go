package shardedtest_test

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
	"github.com/hearsay-gossip/hearsay/sim"
)

// plannedEvents must fail no request.
var plannedEvents = []episode{
	{"rolling restart", (*life).restartInTurn},
	{"update with surge", (*life).surge},
	{"scaling", (*life).scale},
	{"restart of the first host", (*life).restartFirstHost},
	{"workers that are killed", (*life).killWorkers},
}

// incidents need a certain order, or are within the assumptions only if nothing else happens.
var incidents = []episode{
	{"lasting fault of one host", (*life).lastingFault},
	{"hanging disk of a holder", (*life).hangDisk},
	{"lost zone", (*life).loseZone},
	{"replacements without a leave", (*life).replaceAbruptly},
	{"stop of all", (*life).stopAll},
	{"flapping", (*life).flap},
	{"recent backup", (*life).restoreRecentBackup},
	{"recent backup that starts first", (*life).startRecentBackupFirst},
	{"slow disks in a set of two", (*life).slowDownTwoDisks},
	{"old backups", (*life).restoreOldBackups},
	{"two lost stores", (*life).loseTwoStores},
	{"missed deletions", func(l *life) { l.missDeletions(func(h *host, _ []string) { h.crash(untilRepair) }) }},
	{"refused deletions", func(l *life) { l.missDeletions(func(h *host, keys []string) { h.fault.unwritable = keys }) }},
	{"deletions that are forgotten in a storm", (*life).forgetInAStorm},
	{"two full disks", (*life).fillTwoDisks},
	{"stale holder", func(l *life) { l.staleMajority(0) }},
	{"stale follower", func(l *life) { l.staleMajority(2) }},
	{"recent backups beside a slow start", (*life).outnumberLatestStore},
}

// These episodes have a fixed share of the seeds.
var (
	damageEpisode        = episode{"damaged values in a storm", (*life).damageInAStorm}
	plannedDamageEpisode = episode{"damaged values in a planned event", (*life).damageInAPlannedEvent}
	expiryEpisode        = episode{"mass expiry", (*life).expireInAStorm}
)

func (l *life) firstStart() {
	if l.oneIn(4) {
		s := &storm{life: l, suspects: l.servers()} // nothing is redundant yet
		s.rage()
	}
}

// anyOwners returns the owners of a key that is in use, in a random order.
func (l *life) anyOwners() []*host {
	return shuffled(l, l.ownersOf(draw.One(l.random, l.clients.active...)))
}

// someServers returns all servers of a small deployment.
func (l *life) someServers() []*host {
	all := shuffled(l, l.servers())
	return all[:min(len(all), 6)]
}

func (l *life) restartInTurn() {
	for _, h := range l.someServers() {
		h.stopAndWait()
		l.run(l.upTo(3 * time.Second))
		h.startTime = draw.One(l.random, 0, l.upTo(10*time.Second))
		h.startAndWait()
	}
}

// surge replaces the servers with hosts of other names. The seeds keep theirs, and get new disks.
func (l *life) surge() {
	spare := l.addHost(server, l.emptiestZone())
	spare.startAndWait()
	for _, h := range l.someServers() {
		if h.isSeed() {
			h.stopAndWait()
			h.restoreAll(h.blank)
			h.startAndWait()
		} else {
			l.addHost(server, h.zone).startAndWait()
			h.stopAndWait()
			h.duty = retired
		}
	}
	l.shrink(len(l.servers()) - 1)
}

func (l *life) scale() {
	for range draw.One(l.random, 1, 1, 1, 2, 2, 3, 9) {
		l.addHost(server, l.emptiestZone())
	}
	l.expectWhole()
	l.shrink(l.size)
}

// shrink retires one server after the other, and keeps the zones even.
func (l *life) shrink(size int) {
	for len(l.servers()) > size {
		choices := filter(shuffled(l, l.servers()), func(h *host) bool { return !h.isSeed() })
		h := slices.MaxFunc(choices, func(a, b *host) int { return len(l.serversIn(a.zone)) - len(l.serversIn(b.zone)) })
		h.stopAndWait()
		h.duty = retired
	}
}

// restartFirstHost restarts the host that may be its own only seed.
func (l *life) restartFirstHost() {
	h := l.hosts[0]
	h.stopAndWait()
	if l.run(time.Minute); l.oneIn(2) {
		h.restoreAll(h.blank)
	}
}

func (l *life) killWorkers() {
	for range 4 {
		h := l.addHost(worker, l.emptiestZone())
		l.run(l.upTo(20 * time.Second))
		h.crash(0)
		h.duty = retired
	}
}

// lastingFault expects that the others serve while it lasts.
func (l *life) lastingFault() {
	h := l.anyOwners()[0]
	l.note("%v fails", h)
	draw.One(l.random,
		func() { h.crash(untilRepair) },
		func() { l.Split([]*sim.Node{h.Node}) },
		func() { h.fault.failures = 1 },
		func() { h.fault.delay = 40 * time.Second },
	)()
	l.clients.avoided = h
	l.expectServed()
	l.clients.avoided = nil
}

func (l *life) hangDisk() {
	h := l.ownersOf(l.clients.lists[0])[0]
	h.fault.hangs, l.clients.avoided = true, h
	l.expectServed()
	l.clients.avoided = nil
}

func (l *life) loseZone() {
	lost := l.anyOwners()[:1]
	if l.zones > 1 {
		lost = l.serversIn(lost[0].zone)
	}
	crashAll(lost, untilRepair)
	l.expectServed()
}

func crashAll(hosts []*host, d time.Duration) {
	for _, h := range hosts {
		h.crash(d)
	}
}

func (l *life) replaceAbruptly() {
	for _, h := range l.anyOwners() {
		if h.isSeed() {
			h.crash(l.upTo(20 * time.Second))
			h.restoreAll(h.blank)
		} else {
			l.addHost(server, h.zone).startAndWait()
			h.crash(0)
			h.duty = retired
		}
		l.expectWhole()
	}
}

// stopAll stops the servers in turn or at once. They return in their order, except for one.
func (l *life) stopAll() {
	isInTurn := l.oneIn(2)
	for _, h := range shuffled(l, l.servers()) {
		if h.stop(untilRepair); isInTurn {
			h.stopAndWait()
		}
	}
	for _, h := range l.servers() {
		h.stopAndWait()
	}
	for _, h := range l.serversBut(l.anyStraggler(l.servers())) {
		h.downUntil = 0
		l.run(l.upTo(5 * time.Second))
	}
	l.expectServed()
}

// anyStraggler returns one of some hosts, but not the only seed.
func (l *life) anyStraggler(hosts []*host) *host {
	return draw.One(l.random, filter(hosts, func(h *host) bool { return !h.isSeed() || l.seedNodes > 1 })...)
}

// flap makes a member delay its return, and then needs it.
func (l *life) flap() {
	owners := l.anyOwners()
	for range 3 {
		l.note("%v is cut off", owners[0])
		owners[0].CutOff(12 * time.Second)
		l.run(20 * time.Second)
	}
	owners[1].crash(untilRepair)
	l.expectServed()
}

// restoreRecentBackup restores a store that counts as current although it lacks writes. So the other replicas stay in reach.
func (l *life) restoreRecentBackup() {
	h := l.anyOwners()[0]
	recent := h.backUp()
	l.run(l.upTo(busyTime))
	h.crash(draw.One(l.random, 0, l.upTo(10*time.Second)))
	draw.One(l.random, h.restoreStore, h.restoreAll)(recent)
	l.run(h.downUntil - l.Now())
}

// startRecentBackupFirst restores such a store in a power cut. Only among three servers must it meet an in-sync replica then.
func (l *life) startRecentBackupFirst() {
	if len(l.servers()) > replicas {
		l.restoreRecentBackup()
		return
	}
	owners := l.anyOwners()
	recent := owners[0].backUp()
	l.expectServed()
	crashAll(owners, 0)
	owners[0].restoreStore(recent)
	for _, h := range owners[1:] {
		h.startTime = 20*time.Second + l.upTo(10*time.Second)
	}
	l.run(30 * time.Second)
}

// slowDownTwoDisks makes first the holder and then its follower the last to have a write.
func (l *life) slowDownTwoDisks() {
	owners := l.ownersOf(l.clients.lists[0])
	owners[2].crash(untilRepair)
	for _, h := range owners[:2] {
		l.expectServed()
		h.fault.delay = time.Second
		l.expectServed()
		h.fault.delay = 0
	}
}

// backUpAll makes backups, and waits until they are old. Later episodes use them too.
func (l *life) backUpAll() {
	for _, h := range l.servers() {
		h.oldBackup = h.backUp()
	}
	l.expectServed()
	l.run(time.Minute + 2*time.Second)
}

func (l *life) restoreOldBackups() {
	l.backUpAll()
	l.loseTwoStores()
	l.expectWhole()
	s := l.newStorm()
	s.lose(s.suspects[0], l.upTo(10*time.Second), s.suspects[0].restoreStore)
	s.rage()
}

// fillTwoDisks leaves a holder without followers, although it has its lease.
func (l *life) fillTwoDisks() {
	for _, h := range l.ownersOf(l.clients.lists[0])[1:] {
		l.note("the disk of %v is full", h)
		h.fault.failures = 1
	}
	for range 2 {
		_ = l.clients.sendEach(shardedtest.Append, l.clients.lists) // it succeeds only if there are further servers
	}
}

// loseTwoStores leaves one in-sync replica after a power cut, which returns last or is slow to start.
func (l *life) loseTwoStores() {
	owners := l.anyOwners()
	crashAll(l.servers(), 0)
	owners[0].restoreStore(owners[0].staleBackup())
	draw.One(l.random, owners[1].restoreStore, owners[1].restoreStore, owners[1].restoreAll)(owners[1].staleBackup())
	delay := 10*time.Second + l.upTo(20*time.Second)
	if l.oneIn(2) {
		owners[2].startTime = delay
	} else {
		owners[2].crash(delay)
	}
	l.run(delay)
}

// staleMajority lets the owner of a rank fall behind. After a power cut, it meets an empty one before the current one returns.
func (l *life) staleMajority(rank int) {
	owners := l.ownersOf(l.clients.lists[0])
	owners[0], owners[rank] = owners[rank], owners[0]
	owners[0].crash(untilRepair)
	l.expectServed()
	crashAll(l.servers(), 0)
	owners[1].restoreStore(owners[1].staleBackup())
	owners[2].crash(untilRepair)
	l.repair(owners[2])
	l.run(20 * time.Second)
}

// longPartition outlasts the 10 minutes for which the membership counts a dead member. Then a server changes sides.
func (l *life) longPartition() {
	servers := shuffled(l, l.servers())
	few := (len(servers) - 1) / 2
	if l.split(servers[:few]); l.oneIn(2) {
		crashAll(servers[:few], l.upTo(time.Minute))
	}
	l.run(11 * time.Minute)
	l.split(servers[:few+1])
	l.run(40 * time.Second)
}

func (l *life) split(side []*host) {
	l.note("%v are split off", side)
	var nodes []*sim.Node
	for _, h := range side {
		nodes = append(nodes, h.Node)
	}
	l.Split(nodes)
}

// reserveKeys returns keys that have values, and that the clients leave alone during the episode.
func (l *life) reserveKeys() []string {
	c := l.clients
	keys := filter(c.keys, func(key string) bool { return !slices.Contains(c.lists, key) })
	c.active = c.lists
	l.expectEach(shardedtest.Put, keys)
	return keys
}

// deletionLifetime is the age from which a deletion is forgotten.
const deletionLifetime = 2 * time.Minute

// pauseAll lets time pass at no cost.
func (l *life) pauseAll(d time.Duration) {
	l.note("all pause for %v", d)
	for _, h := range l.hosts {
		h.Pause(d)
	}
	l.run(d)
}

// missDeletions lets deletions grow old that a follower has missed because of a fault.
func (l *life) missDeletions(fault func(h *host, keys []string)) {
	deleted := l.reserveKeys()
	fault(l.ownersOf(deleted[0])[1], deleted)
	_ = l.clients.sendEach(shardedtest.Delete, deleted) // a refusal fails them
	l.pauseAll(time.Hour + time.Minute)
	l.run(30 * time.Second)
}

func (l *life) forgetInAStorm() {
	s := l.newStorm()
	l.expectEach(shardedtest.Delete, l.reserveKeys())
	l.pauseAll(deletionLifetime - l.upTo(30*time.Second))
	l.clients.chooseKeys()
	s.rage()
}

// absenceOfHours keeps a host away until the others have forgotten the deletions that it has missed. It returns in a storm.
func (l *life) absenceOfHours() {
	c, s := l.clients, l.newStorm()
	h, deleted := s.suspects[0], l.reserveKeys()
	l.backUpAll()
	draw.One(l.random, h.crash, h.stop, func(time.Duration) { l.split([]*host{h}) })(untilRepair)
	c.avoided = h
	l.expectEach(shardedtest.Delete, deleted)
	c.avoided = nil
	l.run(draw.One(l.random, 70*time.Minute, 70*time.Minute, 2*time.Hour, 3*time.Hour))
	l.repair(nil)
	s.rage()
}
