package records

import (
	"bytes"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

func TestProfilesStoreOwnerPartsOfAnySize(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		count := rapid.IntRange(1, 4).Draw(t, "endpoints")
		part := &hearsayv1.OwnerPart{
			Status: hearsayv1.NodeStatusUp,
			Zone:   string(bytes.Repeat([]byte{'z'}, rapid.IntRange(0, MaxZoneBytes).Draw(t, "zone"))),
		}
		for i := range count {
			part.Endpoints = append(part.Endpoints, hearsayv1.Endpoint{
				Transport: "udp", IP: []byte{10, 0, 0, byte(i + 1)}, Port: uint32(i + 1),
				Scope: fmt.Sprint("scope-", i)[:rapid.SampledFrom([]int{0, 7}).Draw(t, "scope")],
			})
		}
		rec := hearsayv1.NodeRecord{ID: "b", Generation: uint64(NewGeneration(1, 1)), Version: 1, Owner: part.AppendTo(nil)}
		decoder := newOwnerDecoder()
		p, err := decoder.profile(&rec)
		if err != nil {
			t.Fatal(err)
		}
		if !p.matches(&rec) || !bytes.Equal(p.Owner(), rec.Owner) || p.Zone() != part.Zone || len(p.Endpoints()) != count {
			t.Fatalf("the profile of %+v is %+v", part, p)
		}
		for i, e := range p.Endpoints() {
			if want := part.Endpoints[i]; uint32(e.Address.Port()) != want.Port || e.Scope != want.Scope || e.Network != want.Transport {
				t.Fatalf("endpoint %d is %v", i, e)
			}
		}
		owner := bytes.Clone(rec.Owner)
		rec.Owner[0]++
		if !bytes.Equal(p.Owner(), owner) {
			t.Fatal("the profile shares memory with the record")
		}
	})
}

// Views share profiles, so a profile must never change.
func TestChangedRecordGetsANewProfile(t *testing.T) {
	table := sampleTable(t, "a")
	rec := sampleRecord("b", 2)
	mustMerge(t, table, 0, rec)
	e := table.LookupID("b")
	first := e.profile
	rec.StateVersion, rec.Verdict = 9, hearsayv1.VerdictDead
	mustMerge(t, table, 0, rec)
	if e.profile != first {
		t.Error("a verdict has replaced the profile")
	}
	rec.Incarnation, rec.Verdict = deathMargin+1, hearsayv1.VerdictNone
	mustMerge(t, table, 0, rec)
	if e.profile == first || first.incarnation != 0 || e.Incarnation() != deathMargin+1 || !bytes.Equal(first.Owner(), e.Owner()) {
		t.Errorf("profile %+v after a refutation, %+v before", e.profile, first)
	}
}
