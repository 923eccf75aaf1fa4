package dns

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/miekg/dns"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
)

// maxRoles is the number of roles of a member that get names. A member has records for each pair of a role and a service.
const maxRoles = 64

// setKey identifies a set of records. The name is in lower case, and ends with a dot.
type setKey struct {
	name string
	kind uint16
}

// record is the data of an A or AAAA record, or of an SRV record with the address of its target.
type record struct {
	// rank orders the records of a set. An answer without room for all has the first ones. Each agent has its own
	// order, so these answers are stable, and yet spread the clients of different agents over all members.
	rank    uint64
	address netip.AddrPort
	target  string
}

func (r *record) compare(o *record) int {
	if r.rank != o.rank {
		return cmp.Compare(r.rank, o.rank)
	}
	return cmp.Or(r.address.Compare(o.address), strings.Compare(r.target, o.target))
}

// entry is a record in a set. Members on one host have equal records, which a set must have only once.
type entry struct {
	*record
	// uses counts the members that have the record, and silentUses those of them that are in zone.silent.
	uses, silentUses int32
}

func (e entry) isSilent() bool { return e.silentUses == e.uses }

// placed is a record of a member with its set.
type placed struct {
	setKey
	*record
}

// zone has the records of the members. It is safe for concurrent use.
type zone struct {
	// domain is in lower case, and ends with a dot. self is the ID of the agent's node.
	domain, self string
	order        *shuffler
	// isDue reports whether the node has a roster. begun is closed once the zone has one, or will get none.
	isDue func() bool
	begun chan struct{}

	mu   sync.RWMutex
	sets map[setKey][]entry
	// names counts for each name below the domain the sets at and below it.
	names     map[string]int
	spellings spellings
	// byMember has the live members. Keeping their records instead would take several times the memory of the sets.
	byMember map[string]members.Member
	// silent has the members of a stale roster that do not answer.
	silent map[string]bool
	serial uint32
	// freshness is that of the roster from which the records are.
	freshness hearsay.Freshness
}

func newZone(domain, self string) *zone {
	return &zone{
		domain: dns.CanonicalName(domain), self: self, freshness: hearsay.FreshnessPending,
		sets: make(map[setKey][]entry), names: make(map[string]int), byMember: make(map[string]members.Member),
		silent: make(map[string]bool), spellings: newSpellings(), order: newShuffler(self),
		isDue: func() bool { return false }, begun: make(chan struct{}),
	}
}

// follow keeps the zone current until ctx or the node ends.
func (z *zone) follow(ctx context.Context, node hearsay.AnyNode) {
	begin := sync.OnceFunc(func() { close(z.begun) })
	defer begin()
	defer z.setFreshness(hearsay.FreshnessPending)
	updates, err := members.Updates(ctx, node)
	if err != nil {
		return // the node has stopped
	}
	for update := range updates {
		z.advance(update)
		begin()
	}
}

// awaitFirstRoster waits if the zone lags behind the first roster of its node. The agent is then ready, so it must not answer "not ready".
func (z *zone) awaitFirstRoster() {
	if z.isDue() {
		<-z.begun
	}
}

// advance applies the next roster.
func (z *zone) advance(u members.Update) {
	for _, id := range u.Changed {
		m, _ := u.Roster.Get(id)
		z.set(id, members.Describe(m.Member, m.State), u.IsSilent(id))
	}
	z.setFreshness(members.FreshnessOf(u.Roster))
}

func (z *zone) setFreshness(freshness hearsay.Freshness) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.freshness = freshness
}

func (z *zone) lastFreshness() hearsay.Freshness {
	z.mu.RLock()
	defer z.mu.RUnlock()
	return z.freshness
}

// set replaces the records of a member. Its calls must not overlap.
func (z *zone) set(id string, m members.Member, isSilent bool) {
	records, meanings := z.recordsOf(m), meaningsOf(m)
	oldRecords, oldMeanings := z.recordsOf(z.byMember[id]), meaningsOf(z.byMember[id])
	z.mu.Lock()
	defer z.mu.Unlock()
	for _, p := range records {
		z.count(p, 1, isSilent)
	}
	for _, p := range oldRecords {
		z.count(p, -1, z.silent[id])
	}
	z.spellings.count(meanings, 1)
	z.spellings.count(oldMeanings, -1)
	if m.Status.Live() {
		z.byMember[id] = m
	} else {
		delete(z.byMember, id)
	}
	if isSilent {
		z.silent[id] = true
	} else {
		delete(z.silent, id)
	}
	z.serial++
}

// recordsOf returns the records of a member. Unless it is available, it has only its own name: operators need that
// most for a host that is drained or unhealthy.
func (z *zone) recordsOf(m members.Member) (all []placed) {
	if !m.Status.Live() || m.Unreachable || len(m.Endpoints) == 0 {
		return nil
	}
	add := func(name string, r *record) { all = append(all, placed{setKey{name, r.kind()}, r}) }
	ip := m.Endpoints[0].Address.Addr().Unmap()
	own, ownAddress := Label(m.ID)+".node."+z.domain, z.newRecord(ip, 0, "")
	add(own, ownAddress)
	if !(members.Filter{Available: true}).Match(m) {
		return all
	}
	scopes := []string{z.domain}
	for _, role := range namedRoles(m) {
		scope := Label(role) + ".role." + z.domain
		scopes = append(scopes, scope)
		add(scope, ownAddress)
	}
	for _, s := range m.Services {
		label, target, address := Label(s.Name), own, ownAddress
		if s.Address.Addr() != ip {
			target, address = label+".service."+own, z.newRecord(s.Address.Addr(), 0, "")
			add(target, address)
		}
		service := z.newRecord(s.Address.Addr(), s.Address.Port(), target)
		for _, scope := range scopes {
			name := label + ".service." + scope
			add(name, address)
			add(name, service)
			add("_"+label+"._tcp."+scope, service)
			add("_"+label+"._udp."+scope, service) // a service does not say which protocol it has
		}
	}
	return all
}

func namedRoles(m members.Member) []string { return m.Roles[:min(len(m.Roles), maxRoles)] }

func (z *zone) newRecord(ip netip.Addr, port uint16, target string) *record {
	sum := sha256.Sum256(ip.AppendTo([]byte(z.self + " " + target + " ")))
	return &record{rank: binary.BigEndian.Uint64(sum[:]), address: netip.AddrPortFrom(ip, port), target: target}
}

func (r *record) kind() uint16 {
	switch {
	case r.target != "":
		return dns.TypeSRV
	case r.address.Addr().Is4():
		return dns.TypeA
	}
	return dns.TypeAAAA
}

// count adds or removes one use of a record. The lock is held.
func (z *zone) count(p placed, change int32, isSilent bool) {
	set := z.sets[p.setKey]
	if len(set) == 0 {
		z.countNames(p.name, 1)
	}
	i, isFound := slices.BinarySearchFunc(set, p.record, func(e entry, r *record) int { return e.compare(r) })
	if !isFound {
		set = slices.Insert(set, i, entry{record: p.record})
	}
	if isSilent {
		set[i].silentUses += change
	}
	set[i].uses += change
	if set[i].uses == 0 {
		set = slices.Delete(set, i, i+1)
	}
	z.sets[p.setKey] = set
	if len(set) == 0 {
		delete(z.sets, p.setKey)
		z.countNames(p.name, -1)
	}
}

// countNames counts a set for its name and the names above it. The lock is held.
func (z *zone) countNames(name string, change int) {
	for ; name != z.domain; _, name, _ = strings.Cut(name, ".") {
		addCount(z.names, name, change)
	}
}

// found is the result of a lookup.
type found struct {
	// The first of the records, as many as answering, are those of members that answer.
	records   []*record
	answering int
	// exists reports whether the name or one below it has records of any type.
	exists bool
	serial uint32
}

// lookup returns up to limit records of a name in lower case. For the type ANY, these are from one set, as RFC 8482 allows.
func (z *zone) lookup(name string, kind uint16, limit int) found {
	z.mu.RLock()
	defer z.mu.RUnlock()
	name, exists := z.find(name)
	set := z.sets[setKey{name, kind}]
	for _, other := range [...]uint16{dns.TypeA, dns.TypeAAAA, dns.TypeSRV} {
		if kind == dns.TypeANY && len(set) == 0 {
			set = z.sets[setKey{name, other}]
		}
	}
	f := found{records: make([]*record, 0, min(len(set), limit)), exists: exists, serial: z.serial}
	f.records = fillWith(f.records, set, func(e entry) bool { return !e.isSilent() })
	f.answering = len(f.records)
	f.records = fillWith(f.records, set, entry.isSilent)
	return f
}

// fillWith appends the wanted records of a set, up to the capacity of records.
func fillWith(records []*record, set []entry, isWanted func(entry) bool) []*record {
	for _, e := range set {
		if len(records) == cap(records) {
			break
		}
		if isWanted(e) {
			records = append(records, e.record)
		}
	}
	return records
}

// find returns the name of the sets for the name of a query. The lock is held.
func (z *zone) find(name string) (_ string, exists bool) {
	if name == z.domain || z.names[name] > 0 {
		return name, true
	}
	name, isParent := z.spellings.translate(strings.TrimSuffix(name, "."+z.domain))
	name += "." + z.domain
	return name, isParent || z.names[name] > 0
}
