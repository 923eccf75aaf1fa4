package records

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestMergeReportsWhichSideKnewMore(t *testing.T) {
	stored := changed(sampleRecord("b", 2), func(r *hearsayv1.NodeRecord) {
		r.Incarnation, r.Version, r.StateVersion = deathMargin+3, 3, 3
	})
	type change = func(*hearsayv1.NodeRecord)
	for _, test := range []struct {
		name   string
		change change
		want   Outcome
	}{
		{"the same", func(r *hearsayv1.NodeRecord) {}, Unchanged},
		{"an older generation", func(r *hearsayv1.NodeRecord) { r.Generation-- }, Stale},
		{"a lower incarnation", func(r *hearsayv1.NodeRecord) { r.Incarnation = 2 }, Stale},
		{"a verdict that the member has refuted", func(r *hearsayv1.NodeRecord) {
			r.Incarnation, r.Verdict = 2, hearsayv1.VerdictDead
		}, Stale},
		{"a smaller state version", func(r *hearsayv1.NodeRecord) { r.StateVersion = 1 }, Unchanged},
		{"a greater state version", func(r *hearsayv1.NodeRecord) { r.StateVersion = 99 }, Changed | StateVersionOnly},
		{"a newer generation", func(r *hearsayv1.NodeRecord) { r.Generation++ }, Changed | Started},
		{"a refutation", func(r *hearsayv1.NodeRecord) { r.Incarnation = deathMargin + 4 }, Changed},
		{"a verdict", func(r *hearsayv1.NodeRecord) { r.Verdict = hearsayv1.VerdictDead }, Changed},
		{"a verdict without owner part", func(r *hearsayv1.NodeRecord) {
			r.Verdict, r.Version, r.Owner = hearsayv1.VerdictRemoved, 0, nil
		}, Changed | Stale},
		{"a newer owner part of a lower incarnation", func(r *hearsayv1.NodeRecord) {
			r.Incarnation, r.Version = 1, 4
		}, Changed | Stale},
	} {
		t.Run(test.name, func(t *testing.T) {
			table := sampleTable(t, "a")
			mustMerge(t, table, 0, stored)
			before := table.Version()
			if got := mustMerge(t, table, 0, changed(stored, test.change)); got != test.want {
				t.Errorf("outcome %b, want %b", got, test.want)
			}
			if rose := table.Version() > before; rose != test.want.Has(Changed) {
				t.Errorf("version went from %d to %d", before, table.Version())
			}
			checkTable(t, table)
		})
	}
}

func TestInvalidRecordsAreRefused(t *testing.T) {
	owner := sampleOwner(9, hearsayv1.NodeStatusUp)
	withOwner := func(change func(*hearsayv1.OwnerPart)) func(*hearsayv1.NodeRecord) {
		return func(r *hearsayv1.NodeRecord) {
			part := owner.Clone()
			change(part)
			r.Owner = part.AppendTo(nil)
		}
	}
	for _, test := range []struct {
		name   string
		change func(*hearsayv1.NodeRecord)
		want   error
	}{
		{"no id", func(r *hearsayv1.NodeRecord) { r.ID = "" }, ErrBadID},
		{"an id of 65 bytes", func(r *hearsayv1.NodeRecord) { r.ID = strings.Repeat("x", 65) }, ErrBadID},
		{"an id that is not UTF-8", func(r *hearsayv1.NodeRecord) { r.ID = "\xff" }, ErrBadID},
		{"no generation", func(r *hearsayv1.NodeRecord) { r.Generation = 0 }, ErrBadGeneration},
		{"a nonce without counter", func(r *hearsayv1.NodeRecord) { r.Generation = 1<<32 - 1 }, ErrBadGeneration},
		{"a counter above the limit", func(r *hearsayv1.NodeRecord) {
			r.Generation = uint64(NewGeneration(101, 0))
		}, ErrBadGeneration},
		{"a negative verdict", func(r *hearsayv1.NodeRecord) { r.Verdict = -1 }, ErrBadVerdict},
		{"neither verdict nor owner part", func(r *hearsayv1.NodeRecord) { r.Version, r.Owner = 0, nil }, ErrNoOwner},
		{"a version without owner part", func(r *hearsayv1.NodeRecord) { r.Owner = nil }, ErrBadOwner},
		{"an owner part without version", func(r *hearsayv1.NodeRecord) {
			r.Version, r.Verdict = 0, hearsayv1.VerdictDead
		}, ErrBadOwner},
		{"too many bytes", func(r *hearsayv1.NodeRecord) {
			r.Owner = make([]byte, MaxOwnerBytes(r.ID)+1)
		}, ErrRecordTooLarge},
		{"an owner part that does not decode", func(r *hearsayv1.NodeRecord) { r.Owner = []byte{0x0a, 0x7f} }, ErrBadOwner},
		{"no endpoint", withOwner(func(o *hearsayv1.OwnerPart) { o.Endpoints = nil }), ErrBadOwner},
		{"an address of 5 bytes", withOwner(func(o *hearsayv1.OwnerPart) { o.Endpoints[0].IP = make([]byte, 5) }), ErrBadOwner},
		{"an unspecified address", withOwner(func(o *hearsayv1.OwnerPart) { o.Endpoints[0].IP = make([]byte, 4) }), ErrBadOwner},
		{"a multicast address", withOwner(func(o *hearsayv1.OwnerPart) { o.Endpoints[0].IP = []byte{224, 0, 0, 1} }), ErrBadOwner},
		{"no port", withOwner(func(o *hearsayv1.OwnerPart) { o.Endpoints[0].Port = 0 }), ErrBadOwner},
		{"a port above 65535", withOwner(func(o *hearsayv1.OwnerPart) { o.Endpoints[0].Port = 65536 }), ErrBadOwner},
		{"no transport", withOwner(func(o *hearsayv1.OwnerPart) { o.Endpoints[0].Transport = "" }), ErrBadOwner},
		{"no status", withOwner(func(o *hearsayv1.OwnerPart) { o.Status = 0 }), ErrBadOwner},
		{"wire versions in the wrong order", withOwner(func(o *hearsayv1.OwnerPart) { o.WireMin = 3 }), ErrBadOwner},
		{"a wire version above 255", withOwner(func(o *hearsayv1.OwnerPart) { o.WireMax = 256 }), ErrBadOwner},
		{"a zone of 65 bytes", withOwner(func(o *hearsayv1.OwnerPart) { o.Zone = strings.Repeat("z", 65) }), ErrBadOwner},
	} {
		t.Run(test.name, func(t *testing.T) {
			for _, known := range []bool{false, true} {
				table := sampleTable(t, "a")
				table.LimitCounters(100)
				if known {
					mustMerge(t, table, 0, sampleRecord("b", 2))
				}
				before, version := contents(table), table.Version()
				rec := changed(sampleRecord("b", 3), func(r *hearsayv1.NodeRecord) { r.Generation += 9; r.Version = 9 })
				test.change(&rec)
				_, outcome, err := table.Merge(0, &rec)
				if outcome != Unchanged || !errors.Is(err, test.want) || !errors.Is(err, ErrRefused) {
					t.Errorf("known=%v: outcome %b, %v; want %v", known, outcome, err, test.want)
				}
				if !slices.Equal(before, contents(table)) || table.Version() != version {
					t.Errorf("known=%v: the table has changed", known)
				}
				checkTable(t, table)
			}
		})
	}
}

func TestFullTableKeepsMembersThatWereHeard(t *testing.T) {
	table, err := NewTable(TableConfig{Cluster: "test", Self: "a", MaxMembers: 2})
	if err != nil {
		t.Fatal(err)
	}
	mustMerge(t, table, 0, sampleRecord("b", 2))
	mustMerge(t, table, 0, sampleRecord("invented", 3))
	table.NoteHeard(table.LookupID("b"))
	malformed := sampleRecord("malformed", 3)
	malformed.Owner = []byte{0xff}
	if _, _, err := table.Merge(0, &malformed); !errors.Is(err, ErrBadOwner) || table.LookupID("invented") == nil {
		t.Errorf("a malformed record replaces a member: %v", err)
	}
	mustMerge(t, table, 0, sampleRecord("c", 3))
	if table.Len() != 2 || table.LookupID("invented") != nil {
		t.Error("the new member has not replaced the one that was never heard")
	}
	table.NoteHeard(table.LookupID("c"))
	rec := sampleRecord("d", 4)
	if _, _, err := table.Merge(0, &rec); !errors.Is(err, ErrTableFull) {
		t.Errorf("third member, limit 2: %v", err)
	}
	if table.Len() != 2 || table.LookupID("d") != nil {
		t.Error("the table exceeds its limit")
	}
	checkTable(t, table)
}

// Two node IDs with one key. An attacker finds such a pair in minutes, but no second ID for a
// given one.
const smallerID, greaterID = "95c98e90234ffcb2", "c98174717331314f"

// Otherwise, two tables that first heard of different IDs would never agree.
func TestSmallerOfTwoIDsWithOneKeyWins(t *testing.T) {
	for _, order := range [][2]string{{smallerID, greaterID}, {greaterID, smallerID}} {
		table := sampleTable(t, "a")
		mustMerge(t, table, 0, sampleRecord(order[0], 2))
		e, outcome, err := table.Merge(0, new(sampleRecord(order[1], 3)))
		if err != nil || e.ID() != smallerID || (outcome == Stale) != (order[1] == greaterID) {
			t.Errorf("%s after %s: outcome %b about %s, %v", order[1], order[0], outcome, e.ID(), err)
		}
		if table.Len() != 1 || table.LookupID(smallerID) == nil || table.LookupID(greaterID) != nil {
			t.Errorf("%s after %s: the table has not only %s", order[1], order[0], smallerID)
		}
		checkTable(t, table)
	}
	table := sampleTable(t, smallerID)
	if _, _, err := table.Merge(0, new(sampleRecord(greaterID, 2))); !errors.Is(err, ErrKeyCollision) {
		t.Errorf("record with the key of the own node: %v", err)
	}
}

func TestMergeNeverChangesTheOwnRecord(t *testing.T) {
	table := sampleTable(t, "a")
	old := sampleRecord("a", 9)
	if got := mustMerge(t, table, 0, old); got != AboutSelf || table.Len() != 0 {
		t.Fatalf("before the first generation: outcome %b, %d entries", got, table.Len())
	}
	if err := table.BeginGeneration(0, NewGeneration(2, 1), sampleOwner(1, hearsayv1.NodeStatusUp)); err != nil {
		t.Fatal(err)
	}
	own := table.Self().Record()
	for _, test := range []struct {
		name string
		rec  hearsayv1.NodeRecord
		want Outcome
	}{
		{"the own record", own, Unchanged},
		{"a previous generation", old, Stale},
		{"a verdict", changed(own, func(r *hearsayv1.NodeRecord) { r.Verdict = hearsayv1.VerdictDead }), AboutSelf},
		{"a greater incarnation", changed(own, func(r *hearsayv1.NodeRecord) { r.Incarnation = 5 }), AboutSelf},
		{"a greater version", changed(own, func(r *hearsayv1.NodeRecord) { r.Version = 5 }), AboutSelf},
		{"a greater generation", changed(own, func(r *hearsayv1.NodeRecord) { r.Generation++ }), AboutSelf},
	} {
		if got := mustMerge(t, table, 0, test.rec); got != test.want {
			t.Errorf("%s: outcome %b, want %b", test.name, got, test.want)
		}
		if !table.Self().equals(&own) {
			t.Fatalf("%s: the own record has changed", test.name)
		}
	}
	malformed := changed(own, func(r *hearsayv1.NodeRecord) { r.Version, r.Owner = 9, []byte{0x0a, 0x7f} })
	if _, outcome, err := table.Merge(0, &malformed); outcome != Unchanged || !errors.Is(err, ErrBadOwner) {
		t.Errorf("invalid owner part: outcome %b, %v", outcome, err)
	}
	checkTable(t, table)
}

func TestOrderAndRepetitionDoNotChangeATable(t *testing.T) {
	ids := []string{"b", "c", "d"}
	keys := []uint64{wire.Key("b"), wire.Key("c"), wire.Key("d")}
	property.Check(t, func(rt *rapid.T) {
		records := rapid.SliceOfN(drawRecord(ids...), 1, 12).Draw(rt, "records")
		accusations := rapid.SliceOfN(drawAccusation(keys...), 0, 20).Draw(rt, "accusations")
		shuffled := func(name string) *Table {
			// Accusations of unknown members are refused, so all members are known first.
			table := sampleTable(t, "a")
			for i, id := range ids {
				mustMerge(t, table, 0, sampleRecord(id, byte(i)))
			}
			steps := len(records) + len(accusations)
			order := slices.Concat(rapid.Permutation(upTo(steps)).Draw(rt, name),
				rapid.SliceOf(rapid.IntRange(0, steps-1)).Draw(rt, name+" again"))
			for _, i := range order {
				if i < len(records) {
					mustMerge(t, table, 0, records[i])
				} else if _, _, err := table.MergeAccusation(0, &accusations[i-len(records)]); err != nil {
					rt.Fatalf("accusation: %v", err)
				}
			}
			checkTable(rt, table)
			return table
		}
		one, two := shuffled("one"), shuffled("two")
		if a, b := contents(one), contents(two); !slices.Equal(a, b) {
			rt.Fatalf("tables differ:\n%s\n\n%s", strings.Join(a, "\n"), strings.Join(b, "\n"))
		}
		if one.Digest() != two.Digest() || one.ViewHash() != two.ViewHash() {
			rt.Fatalf("digests differ: %x %x", one.Digest(), two.Digest())
		}
	})
}

func upTo(n int) []int {
	numbers := make([]int, n)
	for i := range numbers {
		numbers[i] = i
	}
	return numbers
}

// tableMachine calls all methods that change a table, and compares it with a model.
type tableMachine struct {
	table *Table
	now   Instant
	// model maps each node ID to the join of its records.
	model map[string]hearsayv1.NodeRecord
}

func (m *tableMachine) merge(t *rapid.T) {
	rec := drawRecord("a", "b", "c", "d", "e").Draw(t, "record")
	_, outcome, err := m.table.Merge(m.now, &rec)
	if err != nil {
		t.Fatalf("a valid record was refused: %v", err)
	}
	if rec.ID == "a" {
		return
	}
	before, known := m.model[rec.ID]
	after := rec
	if known {
		after = Join(before, rec)
	}
	m.model[rec.ID] = after
	if want := !known || !sameRecord(&before, &after); outcome.Has(Changed) != want {
		t.Fatalf("outcome %b of %+v joined to %+v", outcome, rec, before)
	}
	if want := !sameExceptState(&after, &rec); outcome.Has(Stale) != want {
		t.Fatalf("outcome %b of %+v joined to %+v", outcome, rec, before)
	}
}

func (m *tableMachine) accuse(t *rapid.T) {
	a := drawAccusation(wire.Key("a"), wire.Key("b"), wire.Key("c")).Draw(t, "accusation")
	known := m.table.Lookup(a.Subject) != nil
	if _, _, err := m.table.MergeAccusation(0, &a); known != (err == nil) {
		t.Fatalf("accusation (known subject: %v): %v", known, err)
	}
}

func (m *tableMachine) own(t *rapid.T) {
	before, hasRecord := hearsayv1.NodeRecord{}, m.table.Self() != nil
	if hasRecord {
		before = m.table.Self().Record()
	}
	var err error
	switch rapid.IntRange(0, 4).Draw(t, "own change") {
	case 0:
		err = m.table.Refute(m.now, Incarnation(rapid.Uint32Range(0, 3).Draw(t, "above")))
	case 1:
		err = m.table.RaiseOwnerVersion(m.now, rapid.Uint32Range(0, 3).Draw(t, "above"))
	case 2:
		err = m.table.SetOwner(m.now, sampleOwner(rapid.ByteRange(1, 3).Draw(t, "host"), hearsayv1.NodeStatusUp))
	case 3:
		err = m.table.RemoveSelf(m.now)
	default:
		g := m.table.KnownGeneration("a").Counter() + 1
		err = m.table.BeginGeneration(m.now, NewGeneration(g, 1), sampleOwner(1, hearsayv1.NodeStatusJoining))
		hasRecord = true
	}
	if hasRecord != (err == nil) {
		t.Fatalf("own change (has a record: %v): %v", hasRecord, err)
	}
	if before.ID != "" {
		after := m.table.Self().Record()
		if joined := Join(before, after); !sameRecord(&joined, &after) {
			t.Fatalf("the own record went back from %+v to %+v", before, after)
		}
	}
}

func (m *tableMachine) mergeVerdict(t *rapid.T) {
	id := rapid.SampledFrom([]string{"b", "c", "d"}).Draw(t, "id")
	before, known := m.model[id]
	v := hearsayv1.Verdict(rapid.IntRange(1, 2).Draw(t, "verdict"))
	outcome, err := m.table.MergeVerdict(m.now, Subject{wire.Key(id), Generation(before.Generation), Incarnation(before.Incarnation)}, v)
	if known != (err == nil) {
		t.Fatalf("verdict on %s (known: %v): %v", id, known, err)
	}
	if !known {
		return
	}
	rec := before
	rec.Verdict = v
	after := Join(before, rec)
	if outcome.Has(Changed) == sameRecord(&before, &after) {
		t.Fatalf("outcome %b of a verdict on %+v", outcome, before)
	}
	m.model[id] = after
}

func (m *tableMachine) updateState(t *rapid.T) {
	id := rapid.SampledFrom([]string{"b", "c", "d"}).Draw(t, "id")
	rec, known := m.model[id]
	if !known {
		return
	}
	version := rapid.Uint64Range(0, 9).Draw(t, "state version")
	m.table.UpdateStateVersion(m.table.LookupID(id), version)
	rec.StateVersion = max(rec.StateVersion, version)
	m.model[id] = rec
}

func (m *tableMachine) wait(t *rapid.T) {
	m.now = m.now.Add(time.Duration(rapid.IntRange(0, 3600).Draw(t, "seconds")) * time.Second)
}

func (m *tableMachine) check(t *rapid.T) {
	checkTable(t, m.table)
	others := 0
	for id, want := range m.model {
		e := m.table.LookupID(id)
		if e == nil || !e.equals(&want) {
			t.Fatalf("%s has the entry %+v, want %+v", id, e, want)
		}
		others++
	}
	if self := m.table.Self(); self != nil {
		others++
	}
	if others != m.table.Len() {
		t.Fatalf("%d entries, %d expected", m.table.Len(), others)
	}
}

func TestTableEqualsAModel(t *testing.T) {
	property.Check(t, func(rt *rapid.T) {
		m := &tableMachine{table: sampleTable(t, "a"), model: map[string]hearsayv1.NodeRecord{}}
		rt.Repeat(map[string]func(*rapid.T){
			"merge": m.merge, "accuse": m.accuse, "own": m.own,
			"verdict": m.mergeVerdict, "state": m.updateState, "wait": m.wait, "": m.check,
		})
	})
}

func TestLookupAddressPrefersLiveMembers(t *testing.T) {
	table := sampleTable(t, "a")
	beginSample(t, table, 1)
	for i, id := range []string{"b", "c", "d"} {
		mustMerge(t, table, 0, sampleRecord(id, byte(2+i/2)))
	}
	at := func(id string) Endpoint {
		endpoint, ok := table.LookupID(id).Endpoint("udp")
		if !ok {
			t.Fatalf("%s has no endpoint", id)
		}
		return endpoint
	}
	first := table.LookupID("b")
	if other := table.LookupID("c"); other.Key() < first.Key() {
		first = other
	}
	if got := table.LookupAddress("udp", at("b").Address); got != first {
		t.Errorf("two members with one address: found %v", got.ID())
	}
	second := table.LookupID("b")
	if second == first {
		second = table.LookupID("c")
	}
	if _, err := table.MergeVerdict(0, first.Subject(), hearsayv1.VerdictDead); err != nil {
		t.Fatal(err)
	}
	if got := table.LookupAddress("", at("b").Address); got != second {
		t.Errorf("a live and a dead member with one address: found %v", got.ID())
	}
	if got := table.LookupAddress("quic", at("b").Address); got != nil {
		t.Errorf("found %s, which does not listen on the network", got.ID())
	}
	if _, ok := first.Endpoint("quic"); ok {
		t.Error("found an endpoint of a network that the member does not publish")
	}
}

func TestInvalidTableConfigIsRefused(t *testing.T) {
	for _, cfg := range []TableConfig{
		{Cluster: "c"},
		{Cluster: "c", Self: strings.Repeat("a", 65)},
		{Cluster: "c", Self: "a", MaxMembers: -1},
		{Cluster: "c", Self: "a", MaxCertificates: -1},
		{Cluster: "c", Self: "a", KeepDeadFor: -1},
		{Cluster: "c", Self: "a", KeepRemovedFor: -1},
		{Cluster: "c", Self: "a", KeepAheadFor: -1},
	} {
		if _, err := NewTable(cfg); err == nil {
			t.Errorf("%+v is accepted", cfg)
		}
	}
}
