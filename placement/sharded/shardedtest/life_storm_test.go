package shardedtest_test

import (
	"slices"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/sim"
)

// storm is an episode of overlapping faults.
type storm struct {
	*life
	// suspects get most of the faults, so that these meet in one shard.
	suspects []*host
	// An in-sync set has two replicas or more, and the quorum three voters or more. So one host may lose its disk or stay away,
	// whatever else happens. mayLose: none has so far.
	mayLose bool
	// mayGrow: no server has been added. Three with empty disks could found a second quorum.
	mayGrow bool
	// decaying has the keys whose values are damaged before each fault.
	decaying []string
}

const (
	maxFaults     = 9
	shortestFault = 100 * time.Millisecond
	longestFault  = 45 * time.Second
)

// stormFault ends after its time, or with the storm.
type stormFault struct {
	name  string
	begin func(s *storm, h *host, d time.Duration)
}

func stormFaultsOf(kinds []draw.Kind[*host]) (faults []stormFault) {
	for _, kind := range kinds {
		faults = append(faults, stormFault{kind.Name, func(_ *storm, h *host, d time.Duration) { kind.Begin(h, d) }})
	}
	return faults
}

var processFaults = slices.Concat([]stormFault{
	{"crash", func(_ *storm, h *host, d time.Duration) { h.crash(d) }},
	{"crash during a write", func(s *storm, h *host, d time.Duration) { s.duringWrite(h, func() { h.crash(d) }) }},
	{"power cut", func(s *storm, _ *host, d time.Duration) { s.cutPower(d) }},
	{"power cut during a write", func(s *storm, h *host, d time.Duration) { s.duringWrite(h, func() { s.cutPower(d) }) }},
	{"slow start", func(_ *storm, h *host, d time.Duration) { h.crash(0); h.startTime = d }},
	{"clean stop", func(_ *storm, h *host, d time.Duration) { h.stop(d) }},
	{"failing health check", func(s *storm, h *host, d time.Duration) {
		p := h.program
		p.setHealth(hearsay.HealthUnhealthy)
		s.after(d, func() { p.setHealth(hearsay.HealthHealthy) })
	}},
	{"hasty update", func(s *storm, _ *host, d time.Duration) {
		for _, h := range s.someServers() {
			s.after(s.upTo(d), func() { h.stop(0) })
		}
	}},
	{"lost zone", func(s *storm, h *host, d time.Duration) { crashAll(s.serversIn(h.zone), d) }},
	{"new server", (*storm).grow},
	{"worker", func(s *storm, near *host, d time.Duration) {
		h := s.addHost(worker, near.zone)
		s.after(d, func() { h.crash(0); h.duty = retired })
	}},
}, stormFaultsOf(draw.Stalls[*host]()))

var networkFaults = slices.Concat(stormFaultsOf(draw.Cuts[*host]()), []stormFault{
	{"blocked link", func(s *storm, h *host, _ time.Duration) {
		s.Cut(h.Node, draw.One(s.random, filter(s.suspects, func(other *host) bool { return other != h })...).Node)
	}},
	{"bad link", func(s *storm, h *host, _ time.Duration) {
		s.SetLink(h.Node, nil, sim.Link{Latency: s.upTo(300 * time.Millisecond), Spread: s.upTo(time.Second), Loss: s.random.Float64() / 2, Duplicate: 0.1})
	}},
})

var diskFaults = []stormFault{
	{"slow disk", func(s *storm, h *host, d time.Duration) {
		setFor(s, &h.fault.delay, draw.One(s.random, 200*time.Millisecond, 2*time.Second, 10*time.Second), d)
	}},
	{"full store", func(s *storm, h *host, d time.Duration) { setFor(s, &h.fault.failures, 1, d) }},
	{"full disk", func(s *storm, h *host, d time.Duration) {
		setFor(s, &h.fault.failures, 1, d)
		setFor(s, &h.quorumLog().Err, error(syscall.ENOSPC), d)
	}},
	{"failing disk", func(s *storm, h *host, d time.Duration) { setFor(s, &h.fault.failures, s.random.Float64()/2, d) }},
	{"unreadable keys", func(s *storm, h *host, d time.Duration) { setFor(s, &h.fault.unreadable, s.clients.someKeys(), d) }},
	{"refused keys", func(s *storm, h *host, d time.Duration) { setFor(s, &h.fault.unwritable, s.clients.someKeys(), d) }},
	{"lost store", func(s *storm, h *host, d time.Duration) { s.lose(h, d, h.restoreStore) }},
	{"lost disk", func(s *storm, h *host, d time.Duration) { s.lose(h, d, h.restoreAll) }},
}

func (l *life) storm() { l.newStorm().rage() }

func (l *life) newStorm() *storm {
	return &storm{life: l, suspects: l.anyOwners(), mayLose: true, mayGrow: true}
}

func (s *storm) rage() {
	var calmAt time.Duration
	kinds := [][]stormFault{processFaults, diskFaults, draw.One(s.random, networkFaults, diskFaults)}
	for range 1 + s.random.IntN(maxFaults) {
		if len(s.decaying) > 0 {
			s.damage(s.decaying, 1)
		}
		d := draw.MostlyLong(s.random, shortestFault, longestFault)
		fault, h := draw.One(s.random, draw.One(s.random, kinds...)...), draw.One(s.random, draw.One(s.random, s.suspects, s.suspects, s.servers())...)
		s.note("%s of %v for %v", fault.name, h, d.Round(time.Millisecond))
		fault.begin(s, h, d)
		calmAt = max(calmAt, s.Now()+d)
		s.run(s.upTo(min(2*d, 8*time.Second)))
	}
	if s.run(calmAt - s.Now()); s.mayLose && s.oneIn(2) {
		straggler := s.anyStraggler(s.suspects)
		straggler.crash(untilRepair)
		s.repair(straggler)
		s.expectServed()
	}
}

// setFor gives a variable a value for a time.
func setFor[T any](s *storm, variable *T, value T, d time.Duration) {
	*variable = value
	s.after(d, func() { *variable = *new(T) })
}

// duringWrite causes a fault just after one of the next writes of a host.
func (s *storm) duringWrite(h *host, cause func()) {
	h.fault.onWrite = func() {
		if s.oneIn(4) {
			h.fault.onWrite = nil
			s.after(s.upTo(syncTime), cause)
		}
	}
}

func (s *storm) cutPower(d time.Duration) {
	for _, h := range s.servers() {
		h.crash(s.upTo(d))
		h.startTime = draw.One(s.random, 0, s.upTo(10*time.Second))
	}
}

func (s *storm) grow(*host, time.Duration) {
	if s.mayGrow {
		s.mayGrow = false
		s.addHost(server, s.emptiestZone())
	}
}

func (s *storm) lose(h *host, d time.Duration, restore func(*backup)) {
	if h.crash(d); s.mayLose {
		s.mayLose = false
		restore(h.staleBackup())
	}
}

// repair ends all faults, except those of a straggler, which may be nil.
func (l *life) repair(straggler *host) {
	l.note("repair")
	l.Heal()
	for _, h := range l.serversBut(straggler) {
		h.downUntil, h.startTime, h.fault = min(h.downUntil, l.Now()), 0, diskFault{}
	}
}
