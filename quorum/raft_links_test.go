package quorum

import (
	"bytes"
	"context"
	"math"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestLongEntryAndSnapshotCrossADistantLink(t *testing.T) {
	testenv.Slow(t)
	const (
		slots = 1 << 16
		// Each slot takes 3 bytes. The limit lets the slowest link that is supported carry them twice.
		limit = 2 * 3 * slots / bytesPerInterval * callIntervals * time.Second
	)
	for _, loss := range []float64{0, 0.05} {
		scenario(t, setup{nodes: 3, link: sim.Link{Latency: 100 * time.Millisecond, Loss: loss}}, func(w *world) {
			followers := w.others(w.leader().node)
			set, err := locks.Of(w.processes[followers[0]].Group).Open("many", slots)
			w.must(err)
			all := locks.NewBitmap(slots)
			for slot := range slots {
				all.Add(slot)
			}
			set.Want(all)
			w.until("the entry", func() bool { return set.Token(slots-1) != 0 }, limit)

			p := w.processes[followers[1]]
			p.do(func() { p.discardLog("it needs a snapshot") })
			w.until("the snapshot", func() bool { return p.replica.table.Token("many", slots-1) != 0 }, limit)
		})
	}
}

// FuzzCalls gives the same bytes to each handler of each member. The group may lose votes, but no process may panic.
func FuzzCalls(f *testing.F) {
	huge := new(uint64(math.MaxUint64))
	for _, m := range []*raftpb.Message{
		{Type: raftpb.MsgProp.Enum()},
		{Type: raftpb.MsgSnap.Enum(), Term: huge},
		{Type: raftpb.MsgHeartbeat.Enum(), Term: huge, Commit: huge},
		{Type: raftpb.MsgHeartbeatResp.Enum(), Term: new(uint64(2)), Context: bytes.Repeat([]byte{0xff}, 8)},
		{Type: raftpb.MsgAppResp.Enum(), Term: new(uint64(2)), Index: new(uint64(1 << 40))},
	} {
		encoded, _ := proto.Marshal(m)
		f.Add(protowire.AppendBytes(nil, encoded))
	}
	wishes := &quorumv1.Wishes{Version: 1, Period: *huge, Wants: []quorumv1.Want{{Name: "a", Width: 1, Slots: []byte{0xff}}}, Drops: []quorumv1.Grant{{Slots: []uint32{1}}}}
	f.Add((&quorumv1.Renewal{Session: 1, Wishes: wishes}).AppendTo(nil))
	f.Add((&quorumv1.Lease{Outcome: quorumv1.OutcomeRenewed, Grants: []quorumv1.Grant{{Name: "shards", Width: 8, Token: *huge, Slots: []uint32{math.MaxUint32}}}}).AppendTo(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		w := readyWorld(t, setup{nodes: 3})
		w.isUnwatched = true
		all := w.running()
		for i, p := range all {
			_ = w.on(p.node, func(ctx context.Context) error {
				_, _ = p.handleBatch(ctx, &quorumv1.Batch{Group: p.id(), From: all[(i+1)%3].candidateID(), To: p.candidateID(), Period: 1e6, Data: data})
				if request := new(quorumv1.Renewal); request.Unmarshal(data) == nil {
					request.Group = p.id()
					_, _ = p.handleRenewal(ctx, request)
				}
				if response := new(quorumv1.Lease); response.Unmarshal(data) == nil {
					p.do(func() { p.handleLease("n0", p.now, &quorumv1.Renewal{Session: p.session.key}, response) })
				}
				return nil
			})
		}
		w.run(3 * time.Second)
	})
}
