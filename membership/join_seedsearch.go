package membership

// seedSearch asks the configured seeds that are absent, often enough to find one that has restarted before it takes
// itself for a new cluster (foundingPeriods). Such a seed may know no other node, and so it cannot ask.
//
// In a small cluster each member asks in each round, because only one of them may have the seed in its configuration. In a
// larger one, a member takes part in a round by chance, so that a seed gets about seedSeekers Joins at any size.
type seedSearch struct {
	// dueAt is the time of a round before the next period, or Never. next is the index of the seed after which a round begins.
	dueAt Instant
	next  int
}

const (
	seedSeekers = 24
	// maxSoughtSeeds limits the Joins of one member in a round. Seeds that restart together find each other, so to find
	// one of them is enough.
	maxSoughtSeeds = 3
)

// searchSeeds runs a round. One begins with each period.
func (l *lifecycle) searchSeeds() {
	search, seeds := &l.search, l.seeds.list
	search.dueAt = Never
	if l.stage != stageUp || !l.hasAbsentSeed() || !l.takesPartInSearch() {
		return
	}
	asked := 0
	for range seeds {
		search.next = (search.next + 1) % len(seeds)
		if s := &seeds[search.next]; l.isAbsentSeed(s) {
			l.contactSeed(s)
			asked++
			if asked == maxSoughtSeeds {
				break
			}
		}
	}
	l.hurrySearch()
}

func (l *lifecycle) takesPartInSearch() bool {
	live := l.view.Len()
	return live <= seedSeekers || l.random.peers.IntN(live) < seedSeekers
}

// hurrySearch adds a round after a gossip interval if the only seed is on loopback. That one does not wait to be found.
func (l *lifecycle) hurrySearch() {
	seeds := l.seeds.list
	if countFunc(seeds, func(s seed) bool { return s.origin != seedDiscovered }) == 1 && seeds[0].address.Addr().IsLoopback() {
		l.search.dueAt = min(l.search.dueAt, l.now.Add(l.cfg.GossipInterval))
	}
}

func (l *lifecycle) hasAbsentSeed() bool {
	for i := range l.seeds.list {
		if l.isAbsentSeed(&l.seeds.list[i]) {
			return true
		}
	}
	return false
}

// isAbsentSeed reports whether a configured seed is no live member, or is accused of not answering.
func (l *lifecycle) isAbsentSeed(s *seed) bool {
	if s.origin == seedDiscovered || s.isSelf() {
		return false
	}
	if l.isDisconnectedSeed(s, false) {
		return true
	}
	e := l.member(s.key)
	return l.cfg.Partners && e != nil && e.Accused() // without connections, the probes of its accusers reach it
}
