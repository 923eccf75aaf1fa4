package records_test

import (
	"fmt"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// Two records of one node, each with something that the other lacks, merge into the
// same record in both orders.
func ExampleJoin() {
	g := uint64(records.NewGeneration(1, 0xbeef))
	dead := hearsayv1.NodeRecord{ID: "web-1", Generation: g, Verdict: hearsayv1.VerdictDead, Version: 1, Owner: []byte("old")}
	moved := hearsayv1.NodeRecord{ID: "web-1", Generation: g, Version: 2, Owner: []byte("new")}
	for _, rec := range []hearsayv1.NodeRecord{records.Join(dead, moved), records.Join(moved, dead)} {
		fmt.Println(records.Generation(rec.Generation), rec.Verdict, rec.Version, string(rec.Owner))
	}
	// The answer to the verdict outranks it.
	refuted := moved
	refuted.Incarnation = uint32(records.LastOutranked(0, hearsayv1.VerdictDead)) + 1
	fmt.Println(records.Join(dead, refuted).Verdict)
	// Output:
	// 1.0000beef Dead 2 new
	// 1.0000beef Dead 2 new
	// None
}
