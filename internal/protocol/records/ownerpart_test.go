package records

import (
	"bytes"
	"fmt"
	"net/netip"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// A newer version of the software can add fields to the owner part. Older nodes store, hash
// and forward them.
func TestUnknownFieldsOfTheOwnerPartAreKept(t *testing.T) {
	future := sampleRecord("b", 2)
	// Field 1000 with the bytes "new". It comes first, where no encoder of this version would
	// write it.
	future.Owner = append([]byte{0xc2, 0x3e, 3, 'n', 'e', 'w'}, future.Owner...)
	old := sampleTable(t, "a")
	mustMerge(t, old, 0, future)
	e := old.LookupID("b")
	if !bytes.Equal(e.Owner(), future.Owner) {
		t.Fatalf("stored %x, want %x", e.Owner(), future.Owner)
	}
	if endpoint, ok := e.Endpoint("udp"); !ok || endpoint.Address != netip.MustParseAddrPort("10.0.0.2:7946") || e.Status() != StatusUp {
		t.Errorf("the known fields are decoded to %v, %v", endpoint, e.Status())
	}
	// A third table receives the same bytes and has the same digest.
	var received hearsayv1.NodeRecord
	sent := e.Record()
	if err := received.Unmarshal(sent.AppendTo(nil)); err != nil {
		t.Fatal(err)
	}
	third := sampleTable(t, "c")
	mustMerge(t, third, 0, received)
	if third.Digest() != old.Digest() || third.ViewHash() != old.ViewHash() || !third.LookupID("b").equals(&future) {
		t.Error("the forwarded record is different")
	}
	plain := sampleTable(t, "d")
	mustMerge(t, plain, 0, sampleRecord("b", 2))
	if plain.Digest() == old.Digest() {
		t.Error("the unknown field is not hashed")
	}
}

func TestOwnerPartIsDecoded(t *testing.T) {
	part := &hearsayv1.OwnerPart{
		Endpoints: []hearsayv1.Endpoint{
			{Transport: "quic", IP: netip.MustParseAddr("fd00::1").AsSlice(), Port: 443, Scope: "lan"},
			{Transport: "udp", IP: netip.MustParseAddr("::ffff:10.1.2.3").AsSlice(), Port: 65535},
		},
		Status: hearsayv1.NodeStatusLeaving, WireMin: 2, WireMax: 5, Features: 1<<40 | 1, Zone: "eu-1b",
	}
	table := sampleTable(t, "a")
	rec := sampleRecord("b", 2)
	rec.Owner = part.AppendTo(nil)
	mustMerge(t, table, 0, rec)
	e := table.LookupID("b")
	lowest, highest := e.WireRange()
	got := fmt.Sprint(e.Endpoints(), e.Status(), e.OwnStatus(), lowest, highest, " ", e.Zone())
	want := "[{quic [fd00::1]:443 lan} {udp 10.1.2.3:65535 }] leaving leaving 2 5 eu-1b"
	if got != want {
		t.Errorf("decoded to\n%s, want\n%s", got, want)
	}
	if endpoint, _ := e.Endpoint(""); endpoint.Network != "quic" {
		t.Errorf("the first endpoint of any network is %v", endpoint)
	}
}

func TestUnknownStatusIsShownAsLeaving(t *testing.T) {
	table := sampleTable(t, "a")
	rec := sampleRecord("b", 2)
	rec.Owner = sampleOwnerBytes(2, 17)
	mustMerge(t, table, 0, rec)
	if got := table.LookupID("b").Status(); got != StatusLeaving {
		t.Errorf("status %v", got)
	}
}

func TestVerdictWithoutOwnerPartIsStored(t *testing.T) {
	table := sampleTable(t, "a")
	mustMerge(t, table, 0, hearsayv1.NodeRecord{
		ID: "b", Generation: uint64(NewGeneration(1, 1)), Verdict: hearsayv1.VerdictDead,
	})
	e := table.LookupID("b")
	lowest, highest := e.WireRange()
	if e.Status() != StatusDead || e.Endpoints() != nil || e.Zone() != "" ||
		lowest != 0 || highest != 0 || e.OwnStatus() != StatusUnknown || e.Owner() != nil {
		t.Errorf("the entry is %+v", e)
	}
}

func TestNumberOfSharedStringsIsLimited(t *testing.T) {
	table := sampleTable(t, "a")
	for i := range 2 * maxInterned {
		part := sampleOwner(2, hearsayv1.NodeStatusUp)
		part.Zone = fmt.Sprint("zone-", i)
		rec := sampleRecord(fmt.Sprint("n", i), 2)
		rec.Owner = part.AppendTo(nil)
		mustMerge(t, table, 0, rec)
		if got := table.LookupID(rec.ID).Zone(); got != part.Zone {
			t.Fatalf("zone %q, want %q", got, part.Zone)
		}
	}
	if n := len(table.owners.interned); n > maxInterned {
		t.Errorf("%d shared strings, want at most %d", n, maxInterned)
	}
}

func TestGenerationStringHasCounterAndNonce(t *testing.T) {
	g := NewGeneration(3, 0x9f1c04)
	if g.String() != "3.009f1c04" || g.Counter() != 3 || g.Nonce() != 0x9f1c04 {
		t.Errorf("%v: %d, %x", g, g.Counter(), g.Nonce())
	}
}
