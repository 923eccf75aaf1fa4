package membership

import (
	"testing"

	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
)

// tableOf returns a table of the node "a", in which "a" is Up.
func tableOf(tb testing.TB) *records.Table {
	tb.Helper()
	table, err := records.NewTable(records.TableConfig{Cluster: "test", Self: "a"})
	if err != nil {
		tb.Fatal(err)
	}
	if err := table.BeginGeneration(0, records.NewGeneration(1, 1), ownerAt(1, hearsayv1.NodeStatusUp)); err != nil {
		tb.Fatal(err)
	}
	return table
}

// ownerAt returns an owner part with the UDP endpoint 10.0.0.host:7946.
func ownerAt(host byte, status hearsayv1.NodeStatus) *hearsayv1.OwnerPart {
	return &hearsayv1.OwnerPart{
		Endpoints: []hearsayv1.Endpoint{{Transport: "udp", IP: []byte{10, 0, 0, host}, Port: 7946}},
		Status:    status, WireMin: 1, WireMax: 2, Zone: "z1",
	}
}

// recordOf returns the first record of a node that is Up.
func recordOf(id string, host byte) hearsayv1.NodeRecord {
	return hearsayv1.NodeRecord{
		ID: id, Generation: uint64(records.NewGeneration(1, 7)),
		Version: 1, Owner: ownerAt(host, hearsayv1.NodeStatusUp).AppendTo(nil),
	}
}

// merge merges the record of id after a change. A node without a record starts
// with recordOf.
func merge(tb testing.TB, table *records.Table, id string, change func(*hearsayv1.NodeRecord)) *records.Entry {
	tb.Helper()
	rec := recordOf(id, 2)
	if e := table.LookupID(id); e != nil {
		rec = e.Record()
	}
	if change != nil {
		change(&rec)
	}
	if _, _, err := table.Merge(1, &rec); err != nil {
		tb.Fatalf("Merge(%+v): %v", rec, err)
	}
	return table.LookupID(id)
}

func kill(rec *hearsayv1.NodeRecord) { rec.Verdict = hearsayv1.VerdictDead }

// refute refutes every verdict and accusation.
func refute(rec *hearsayv1.NodeRecord) {
	rec.Incarnation = uint32(records.LastOutranked(records.Incarnation(rec.Incarnation), rec.Verdict)) + 1
	rec.Verdict = hearsayv1.VerdictNone
}

// accuse merges an accusation of the member as it is now, and reports whether the
// table has changed.
func accuse(tb testing.TB, table *records.Table, e *records.Entry, accuser uint64) bool {
	tb.Helper()
	_, outcome, err := table.MergeAccusation(1, &hearsayv1.Accusation{
		Subject: e.Key(), Generation: uint64(e.Generation()), Incarnation: uint32(e.Incarnation()),
		Accuser: accuser, Evidence: hearsayv1.EvidenceNack,
	})
	if err != nil {
		tb.Fatal(err)
	}
	return outcome.Has(records.Changed)
}

// anyRecord draws valid records of the ids from few values, so that they meet
// often.
func anyRecord(ids ...string) *rapid.Generator[hearsayv1.NodeRecord] {
	return rapid.Custom(func(t *rapid.T) hearsayv1.NodeRecord {
		rec := recordOf(rapid.SampledFrom(ids).Draw(t, "id"), rapid.ByteRange(1, 2).Draw(t, "host"))
		rec.Generation = uint64(records.NewGeneration(rapid.Uint32Range(1, 2).Draw(t, "counter"), 7))
		rec.Incarnation = rapid.Uint32Range(0, 2).Draw(t, "incarnation")
		rec.Verdict = hearsayv1.Verdict(rapid.IntRange(0, 3).Draw(t, "verdict"))
		rec.Version = rapid.Uint32Range(1, 2).Draw(t, "version")
		return rec
	})
}
