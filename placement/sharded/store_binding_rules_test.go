package sharded

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/placement"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file tests each rule of a binding on one service that does not run. store_binding_test.go and store_identity_test.go
// test the same rules in simulated deployments.

// The lineages of two unrelated quorums.
const firstQuorum, secondQuorum = 0xa1, 0xb2

// bindingShards needs two bytes of a shardSet.
const bindingShards = 12

// Types of values. The first two conflict in field 1, and the third adds a field to the first.
var (
	wordsType      = typeOf(new(word))
	numbersType    = typeOf(new(wire.Int64Value))
	widerWordsType = typeOf(new(wire.Any))
)

// fixedGroup is a quorum whose state a test sets.
type fixedGroup struct {
	locks.Service
	// lineage is that of the member's group, or 0 without one.
	lineage uint64
	// remaining is the time left of the member's lease.
	remaining time.Duration
}

func (g *fixedGroup) Charter() locks.Charter   { return locks.Charter{Group: 1, Lineage: g.lineage} }
func (g *fixedGroup) Remaining() time.Duration { return g.remaining }

// idleNode is a node whose time stands still.
type idleNode struct{ hearsay.AnyNode }

func (idleNode) ID() string     { return "self" }
func (idleNode) Now() time.Time { return time.Unix(1e9, 0) }

// idleService is a service on a quorum, of which only the binding works.
type idleService struct {
	*Service
	t *testing.T
	// group is the member's quorum. It begins without a lineage.
	group *fixedGroup
}

// newIdleService returns the service "words" with a DurableStore, and with an entry in each used shard. It is a Map unless
// values is empty.
func newIdleService(t *testing.T, values valueType, used ...int) idleService {
	t.Helper()
	s := &Service{
		node:     idleNode{},
		config:   Config{Placement: placement.Config{Name: "words"}},
		identity: &identity{},
		isMap:    values != "",
		woken:    make(chan struct{}, 1),
	}
	s.makeShards(bindingShards)
	idle := idleService{s, t, &fixedGroup{}}
	s.disk = &durableNotes{s: s}
	s.group = idle.group
	s.binding.s = s
	s.binding.valueType = values
	idle.use(used...)
	return idle
}

// use gives some shards an entry.
func (s idleService) use(shards ...int) {
	for _, number := range shards {
		s.all[number].Set(keyindex.Entry{Key: "key", Version: keyindex.Version{Time: 1}, Size: 1})
	}
	s.countRestored()
}

// join gives the member a lease from a quorum.
func (s idleService) join(lineage uint64) {
	s.follow(fixedGroup{lineage: lineage, remaining: time.Second})
}

// follow shows the member a state of its quorum, and the other members.
func (s idleService) follow(group fixedGroup, others ...*member) {
	*s.group = group
	s.binding.follow(&topology{view: &hearsay.View{Freshness: hearsay.FreshnessCurrent}, others: others})
}

// reopen takes the binding's steps of Service.openDisk, for the Store of an earlier service.
func (s idleService) reopen(earlier idleService) error {
	used := earlier.usedShards()
	err := s.disk.restoreMember(earlier.disk.memberNote(&advert{}), used.IsEmpty())
	if err != nil {
		return err
	}
	s.use(shardsIn(used)...)
	return s.binding.restoreType()
}

// restart returns the next process of the same program.
func (s idleService) restart() idleService {
	s.t.Helper()
	next := newIdleService(s.t, s.binding.valueType)
	err := next.reopen(s)
	if err != nil {
		s.t.Fatal(err)
	}
	return next
}

func shardsIn(set shardSet) (numbers []int) {
	for number := range bindingShards {
		if set.Has(number) {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// wantBound checks to which quorum the Store belongs, and which of its shards are from before that.
func (s idleService) wantBound(lineage uint64, inherited ...int) {
	s.t.Helper()
	note := s.binding.note()
	got := shardsIn(note.Inherited)
	if note.Lineage != lineage || !slices.Equal(got, inherited) || note.HasPast != (len(inherited) > 0) {
		s.t.Errorf("the Store belongs to %x and has inherited %v (HasPast is %t), want %x and %v",
			note.Lineage, got, note.HasPast, lineage, inherited)
	}
}

// wantOut checks that the member stays out with a finding that has some words in its problem or its remedy.
func (s idleService) wantOut(kind, words string) {
	s.t.Helper()
	f := s.binding.finding()
	if f == nil || f.Kind != kind {
		s.t.Fatalf("the finding is %+v, want one of the kind %s", f, kind)
	}
	wantErrorWith(s.t, s.storeProblem(), words)
}

func (s idleService) wantIn() {
	s.t.Helper()
	f := s.binding.finding()
	if f != nil {
		s.t.Errorf("the member stays out: %+v", f)
	}
}

// wantWoken checks that the service's loop was asked for a check since the last call.
func (s idleService) wantWoken() {
	s.t.Helper()
	select {
	case <-s.woken:
	default:
		s.t.Error("the service is not woken")
	}
}

// wantErrorWith checks that an error has some words, or is nil if they are empty.
func wantErrorWith(t *testing.T, err error, words string) {
	t.Helper()
	if words == "" && err != nil {
		t.Errorf("got %v, want no error", err)
	}
	hasWords := err != nil && strings.Contains(err.Error(), words)
	if words != "" && !hasWords {
		t.Errorf("got %v, want an error with %q", err, words)
	}
}

func TestBindingAdmitsOnlyItsOwnIdentity(t *testing.T) {
	for name, row := range map[string]struct {
		own, sender        uint64
		typeConflict, want string
	}{
		"same quorum":               {firstQuorum, firstQuorum, "", ""},
		"sender states no quorum":   {firstQuorum, 0, "", ""},
		"member has no quorum":      {0, secondQuorum, "", ""},
		"other quorum":              {firstQuorum, secondQuorum, "", "the sender is in 00000000000000b2"},
		"other type":                {firstQuorum, firstQuorum, "field 1", "field 1"},
		"other type without quorum": {0, 0, "field 1", "field 1"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newIdleService(t, wordsType)
			s.disk = nil // the rule also protects memory
			s.join(row.own)
			err := s.binding.admit(row.sender, row.typeConflict)
			wantErrorWith(t, err, row.want)
			if err != nil && !errors.Is(err, ErrMoved) {
				t.Errorf("%v does not say that the request had no effect", err)
			}
		})
	}
}

// Release 0.6 refuses a bound Store without a quorum, so the rollout could not be undone.
func TestStoreWithDataIsNotBoundBesideAMemberThatIsTooOld(t *testing.T) {
	s := newIdleService(t, "", 1)
	s.follow(fixedGroup{lineage: firstQuorum, remaining: time.Second}, &member{isTooOld: true})
	s.wantBound(0)
	s.join(firstQuorum)
	s.wantBound(firstQuorum, 1)
}

func TestBindingNeedsADiskAndALease(t *testing.T) {
	s := newIdleService(t, "", 1)
	s.follow(fixedGroup{lineage: secondQuorum})
	s.wantBound(0)
	s.join(0)
	s.wantBound(0)
	s.join(firstQuorum)
	s.wantBound(firstQuorum, 1)
	s.follow(fixedGroup{lineage: secondQuorum})
	s.join(0)
	s.wantBound(firstQuorum, 1)
	s.wantIn()

	inMemory := newIdleService(t, "", 1)
	inMemory.disk = nil
	inMemory.join(firstQuorum)
	inMemory.join(secondQuorum)
	inMemory.wantBound(0)
	inMemory.wantIn()
}

func TestBindingOfAnEmptyStoreFollowsItsMember(t *testing.T) {
	s := newIdleService(t, "")
	for _, lineage := range []uint64{firstQuorum, secondQuorum} {
		s.join(lineage)
		s.wantBound(lineage)
		s.wantIn()
	}
}

func TestBindingKeepsTheStoreOfAnotherQuorumOut(t *testing.T) {
	s := newIdleService(t, "")
	s.join(firstQuorum)
	s.use(1)
	for range 2 {
		s.join(firstQuorum)
		s.wantIn()
		s.join(secondQuorum)
		s.wantOut(kindForeign, "belongs to the quorum 00000000000000a1, but the member is in 00000000000000b2")
		s.wantOut(kindForeign, "hearsay replicas adopt words")
		s.wantBound(firstQuorum)
		s = s.restart()
	}
}

func TestBindingProtectsDataFromBeforeTheQuorum(t *testing.T) {
	for name, restarts := range map[string]int{"first process": 0, "restarted": 1, "restarted twice": 2} {
		t.Run(name, func(t *testing.T) {
			s := newIdleService(t, "", 1, 9)
			s.join(firstQuorum)
			s.use(2)
			for range restarts {
				s = s.restart()
				s.join(firstQuorum)
			}
			s.wantBound(firstQuorum, 1, 9)
			s.binding.checkOrigin(0)
			s.binding.checkOrigin(2)
			s.wantIn()
			s.binding.checkOrigin(9)
			s.wantWoken()
			s.binding.checkOrigin(1)
			s.wantOut(kindForeign, "shard 9 has begun without it")
			if s.binding.tryAdopt() {
				t.Error("a Store is adopted by its own quorum")
			}
			s.wantOut(kindForeign, "shard 9 has begun without it")
		})
	}
}

func TestBindingAdoptsOnlyAForeignStore(t *testing.T) {
	s := newIdleService(t, "")
	s.join(firstQuorum)
	s.use(1, 9)
	wantNoAdoption := func(situation string) {
		t.Helper()
		if s.binding.tryAdopt() {
			t.Errorf("the Store is adopted %s", situation)
		}
		s.wantBound(firstQuorum)
	}
	s.group.lineage = secondQuorum
	wantNoAdoption("without a finding")
	wantErrorWith(t, s.binding.refuse(s.otherShards(8)), "has 8 shards")
	s.wantWoken()
	wantNoAdoption("with a finding of another kind")
	s.wantOut(kindMismatch, "set Shards to 8")

	s = s.restart()
	s.join(secondQuorum)
	s.join(0)
	wantNoAdoption("without a quorum")
	s.join(secondQuorum)
	if !s.binding.tryAdopt() {
		t.Error("a foreign Store is not adopted")
	}
	s.wantWoken()
	s.join(secondQuorum)
	s.wantIn()
	s.wantBound(secondQuorum, 1, 9)
}

func TestBindingPinsAMemberOnlyForDataOfItsGroup(t *testing.T) {
	s := newIdleService(t, "")
	want := func(isPinned bool, situation string) {
		t.Helper()
		if s.binding.hasDataOfGroup() != isPinned {
			t.Errorf("%s, hasDataOfGroup returns %t", situation, !isPinned)
		}
	}
	s.join(firstQuorum)
	want(false, "without data")
	s.use(9)
	want(true, "with data")
	s.join(secondQuorum)
	want(false, "with a foreign Store")
	s.disk = nil
	want(true, "with data in memory")
}

func TestBindingNoteSurvivesARestart(t *testing.T) {
	for name, want := range map[string]shardedv1.MemberNote{
		"before the quorum": {Format: noteFormat},
		"in a quorum":       {Format: quorumNoteFormat, Lineage: firstQuorum, Inherited: []byte{0b10, 0b10}},
	} {
		t.Run(name, func(t *testing.T) {
			want.Placement = "words"
			want.HasPast = true
			want.ValueType = []byte(wordsType)
			first := newIdleService(t, wordsType, 1, 9)
			first.binding.noteKeysRestored()
			first.binding.compareTypes(&topology{isInContact: true})
			first.join(want.Lineage)
			for i, s := range []idleService{first, first.restart()} {
				got := s.binding.note()
				if !slices.Equal(got.AppendTo(nil), want.AppendTo(nil)) {
					t.Errorf("after %d restarts, the note is %+v, want %+v", i, got, want)
				}
			}
		})
	}
}

func TestBindingRefusesTheStoreOfAnotherService(t *testing.T) {
	rename := func(s idleService) { s.config.Placement.Name = "other" }
	shrink := func(s idleService) { s.all = s.all[:8] }
	for name, row := range map[string]struct {
		values  valueType
		lineage uint64
		used    []int
		mistake func(idleService)
		want    string
	}{
		"name":                       {"", firstQuorum, []int{1}, rename, `belongs to the placement "words"`},
		"shards":                     {"", firstQuorum, []int{1}, shrink, "set Shards to 12"},
		"shards of an unused Store":  {"", firstQuorum, nil, shrink, ""},
		"name before the quorum":     {"", 0, []int{1}, rename, ""},
		"shards before the quorum":   {"", 0, []int{1}, shrink, ""},
		"a map's name at any time":   {wordsType, 0, []int{1}, rename, `belongs to the placement "words"`},
		"a map's shards at any time": {wordsType, 0, []int{1}, shrink, "set Shards to 12"},
	} {
		t.Run(name, func(t *testing.T) {
			first := newIdleService(t, row.values, row.used...)
			first.join(row.lineage)
			next := newIdleService(t, row.values)
			row.mistake(next)
			wantErrorWith(t, next.reopen(first), row.want)
		})
	}
}

func TestBindingComparesTheTypeOfAStore(t *testing.T) {
	for name, row := range map[string]struct {
		stored, program valueType
		used            []int
		wantError       string
		wantStored      valueType
	}{
		"same type":              {wordsType, wordsType, []int{1}, "", wordsType},
		"compatible type":        {wordsType, widerWordsType, []int{1}, "", wordsType},
		"conflict":               {wordsType, numbersType, []int{1}, "values of another type", wordsType},
		"conflict without data":  {wordsType, numbersType, nil, "", numbersType},
		"Store that has no type": {"", numbersType, []int{1}, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			first := newIdleService(t, row.stored, row.used...)
			first.binding.storedType = row.stored
			next := newIdleService(t, row.program)
			wantErrorWith(t, next.reopen(first), row.wantError)
			if valueType(next.binding.note().ValueType) != row.wantStored {
				t.Errorf("the Store records the type %q, want %q", next.binding.note().ValueType, row.wantStored)
			}
		})
	}
}

// otherWith returns another member of the service, with a type and a stake.
func (s idleService) otherWith(id string, values valueType, stake shardedv1.Stake) *member {
	m := &member{advert: &advert{ValueType: []byte(values), Stake: stake}}
	m.ID = id
	m.typeConflict = s.binding.valueType.conflict(values)
	return m
}

func TestBindingGivesWayToTheTypeInUse(t *testing.T) {
	for name, row := range map[string]struct {
		used     []int
		others   []string
		values   valueType
		stake    shardedv1.Stake
		givesWay bool
	}{
		"compatible type":             {nil, []string{"a"}, widerWordsType, shardedv1.StakeEntries, false},
		"no type":                     {nil, []string{"a"}, "", shardedv1.StakeEntries, false},
		"only the other has data":     {nil, []string{"a"}, numbersType, shardedv1.StakeEntries, true},
		"only this member has data":   {[]int{1}, []string{"a", "b"}, numbersType, shardedv1.StakeReplicas, false},
		"more of the others have any": {[]int{1}, []string{"a", "b"}, numbersType, shardedv1.StakeEntries, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newIdleService(t, wordsType, row.used...)
			top := &topology{self: "self", isInContact: true}
			for _, id := range row.others {
				top.others = append(top.others, s.otherWith(id, row.values, row.stake))
			}
			s.binding.compareTypes(top)
			if row.givesWay {
				s.wantOut(kindMismatch, "another type on "+strings.Join(row.others, ", "))
				var refused *refusal
				if !errors.As(s.binding.typeProblem(), &refused) || !refused.isFinal {
					t.Errorf("the program gets %+v, want a final refusal", refused)
				}
				if len(s.binding.note().ValueType) > 0 {
					t.Error("the wrong type has left a mark on the Store")
				}
				s.binding.compareTypes(&topology{self: "self", isInContact: true})
			}
			s.wantIn()
			wantErrorWith(t, s.binding.typeProblem(), "")
			if valueType(s.binding.note().ValueType) != wordsType {
				t.Error("the Store does not record the type")
			}
		})
	}
}

func TestBindingKeepsTheStoredTypeUnlessItKnowsBetter(t *testing.T) {
	for name, row := range map[string]struct {
		program     valueType
		isInContact bool
	}{
		"without a lease": {widerWordsType, false},
		"without a type":  {"", true},
	} {
		s := newIdleService(t, row.program, 1)
		s.binding.storedType = wordsType
		s.binding.compareTypes(&topology{isInContact: row.isInContact})
		if valueType(s.binding.note().ValueType) != wordsType {
			t.Errorf("a member %s has replaced the type of its Store", name)
		}
	}
}

func TestBindingOutdatesNoDiskOfAnotherType(t *testing.T) {
	earlier := newIdleService(t, wordsType)
	onDisk := earlier.binding.typeOnDisk()
	earlier.disk = nil
	inMemory := earlier.binding.typeOnDisk()
	for name, row := range map[string]struct {
		recorded      uint64
		program       valueType
		isCache, want bool
	}{
		"other type":                {onDisk, numbersType, true, true},
		"same type":                 {onDisk, wordsType, true, false},
		"other type in memory":      {inMemory, numbersType, true, false},
		"the member waits for data": {onDisk, numbersType, false, false},
	} {
		s := newIdleService(t, row.program)
		s.config.Cache = row.isCache
		if s.binding.wouldOutdate(&shardedv1.InSyncSet{StoredType: row.recorded}) != row.want {
			t.Errorf("%s: wouldOutdate returns %t", name, !row.want)
		}
	}
}

func TestBindingKeepsAnEmptyMemberWithOtherShardsOut(t *testing.T) {
	unchanged := func(idleService) {}
	for name, row := range map[string]struct {
		otherShards int
		otherCopies []byte
		prepare     func(idleService)
		staysOut    bool
	}{
		"other number":              {8, []byte{1}, unchanged, true},
		"same number":               {bindingShards, []byte{1}, unchanged, false},
		"the other has no replicas": {8, []byte{0}, unchanged, false},
		"this one has an entry":     {8, []byte{1}, func(s idleService) { s.use(9) }, false},
		"this one is in a set":      {8, []byte{1}, func(s idleService) { s.all[9].epoch.number = 1 }, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newIdleService(t, "")
			row.prepare(s)
			other := &member{advert: &advert{Copies: row.otherCopies}}
			other.Shards = row.otherShards
			s.binding.compareShards(&topology{others: []*member{other}})
			if row.staysOut {
				s.wantOut(kindMismatch, "set Shards to 8")
				s.binding.compareShards(&topology{})
			}
			s.wantIn()
		})
	}
}

// Only a finding of the kind kindForeign tells the other members that this one has a Store which it cannot use.
func TestBindingReportsAForeignStoreBeforeOtherFindings(t *testing.T) {
	s := newIdleService(t, wordsType, 1)
	s.join(firstQuorum)
	s.join(secondQuorum)
	s.binding.wrongType.Store(&hearsay.Finding{Kind: kindMismatch})
	s.binding.mismatch = &hearsay.Finding{Kind: kindMismatch}
	s.wantOut(kindForeign, "belongs to the quorum")
}

func TestBindingMustBeDurableBeforeTheStoreIsUsed(t *testing.T) {
	s := newIdleService(t, "")
	want := func(problem error) {
		t.Helper()
		err := s.storeProblem()
		if !errors.Is(err, problem) {
			t.Errorf("got %v, want %v", err, problem)
		}
	}
	want(errUnbound)
	s.join(firstQuorum)
	want(errUnbound)
	errFull := errors.New("the disk is full")
	s.disk.err = errFull
	want(errFull)
	s.disk = &durableNotes{s: s.Service, lineage: firstQuorum} // as after the write of the note
	want(nil)
	s.join(secondQuorum)
	want(errUnbound)
	s.disk = nil
	want(nil)
}
