package quorum

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/hearsay-gossip/hearsay"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// links carries the messages of Raft in calls. Responses that are ready at once travel in the answer.
type links struct {
	outbox []*raftpb.Message
	// members has the names of recent senders, by Raft ID. Their state may not have arrived yet.
	members map[uint64]string
	// transfers has the incomplete long batches, by sender.
	transfers map[string]*transfer
	// isBusy has the Raft IDs of the receivers to which a bulk batch is on its way.
	isBusy map[uint64]bool
}

func newLinks() links {
	return links{members: map[uint64]string{}, transfers: map[string]*transfer{}, isBusy: map[uint64]bool{}}
}

type transfer struct {
	id   uint64
	data []byte
}

const (
	maxSenders       = 64
	maxTransfers     = 2
	maxTransferBytes = 32 << 20
	// bytesPerPeriod is what a slow link still carries. A batch with more of the log is a bulk batch.
	bytesPerPeriod = 8 << 10
)

var (
	errNoReplica  = errors.New("the member has no such replica")
	errOutOfOrder = errors.New("an earlier part of the batch is missing")
)

// memberOf returns the name of the member with a Raft ID, or "".
func (r *replica) memberOf(id uint64) string {
	if id == r.id { // the table can have an earlier node ID
		return r.g.node.ID()
	}
	for _, v := range r.table.Voters {
		if v.Replica == id {
			return v.Member
		}
	}
	return r.links.members[id]
}

// take removes some messages from the outbox, and encodes them.
func (l *links) take(matches func(*raftpb.Message) bool) (data []byte, hasSnapshot bool) {
	var taken []*raftpb.Message
	l.outbox = slices.DeleteFunc(l.outbox, func(m *raftpb.Message) bool {
		if matches(m) {
			taken = append(taken, m)
			return true
		}
		return false
	})
	for i, m := range taken {
		if m.GetType() == raftpb.MsgHeartbeat && i+1 < len(taken) && taken[i+1].GetType() == raftpb.MsgHeartbeat {
			continue // the one of the tick says less than that of the round
		}
		m.From, m.To = nil, nil
		encoded, _ := proto.Marshal(m) // it has neither strings nor required fields
		data, hasSnapshot = protowire.AppendBytes(data, encoded), hasSnapshot || m.GetType() == raftpb.MsgSnap
	}
	return data, hasSnapshot
}

// size returns the length of some messages in the outbox.
func (l *links) size(matches func(*raftpb.Message) bool) (bytes int) {
	for _, m := range l.outbox {
		if matches(m) {
			bytes += proto.Size(m)
		}
	}
	return bytes
}

// send empties the outbox.
func (r *replica) send() {
	for len(r.links.outbox) > 0 {
		r.sendTo(r.links.outbox[0].GetTo())
	}
}

// sendTo sends the messages for one receiver, usually in one batch.
//
// Raft repeats an unconfirmed append after each heartbeat. A bulk batch can take longer than that, and its repeats would crowd it
// out. So the receiver gets no more of the log until that call has ended. Heartbeats travel apart from it, because leases need them.
func (r *replica) sendTo(to uint64) {
	l := &r.links
	all := func(m *raftpb.Message) bool { return m.GetTo() == to }
	ofLog := func(m *raftpb.Message) bool {
		return m.GetTo() == to && (m.GetType() == raftpb.MsgApp || m.GetType() == raftpb.MsgSnap)
	}
	switch {
	case l.isBusy[to]:
		_, hasSnapshot := l.take(ofLog)
		if hasSnapshot { // Raft repeats one only after a failure
			r.raft.ReportSnapshot(to, raft.SnapshotFailure)
		}
	case l.size(ofLog) > bytesPerPeriod:
		l.isBusy[to] = true
		r.sendBatch(to, ofLog, func() { delete(l.isBusy, to) })
	}
	r.sendBatch(to, all, func() {})
}

// sendBatch sends the matching messages, if there are any, and calls done when they have arrived or failed.
func (r *replica) sendBatch(to uint64, matches func(*raftpb.Message) bool, done func()) {
	g := r.g
	data, hasSnapshot := r.links.take(matches)
	if len(data) == 0 {
		return
	}
	batch := quorumv1.Batch{Group: g.id(), From: r.id, To: to, Period: microseconds(g.period), Data: data}
	r.addHistory(&batch)
	if len(data) > partBytes {
		batch.Transfer = g.newID()
	}
	member, period := r.memberOf(to), r.election.period
	g.node.Go(func() {
		answer, err := g.callInParts(member, period, batch)
		g.do(func() {
			done()
			r.guard(func() error {
				if hasSnapshot && err == nil {
					r.raft.ReportSnapshot(to, raft.SnapshotFinish)
				} else if hasSnapshot {
					r.raft.ReportSnapshot(to, raft.SnapshotFailure)
				}
				if err != nil {
					r.raft.ReportUnreachable(to)
					return nil
				}
				return r.receive(to, r.election.period, cmp.Or(historyOf(answer), historyOf(&batch)), answer.Data)
			})
		})
	})
}

// callInParts returns the answer to the last part of a batch.
func (g *Group) callInParts(member string, period time.Duration, whole quorumv1.Batch) (answer *quorumv1.Batch, err error) {
	part := whole
	for part.Data = range slices.Chunk(whole.Data, partBytes) {
		end := part.Offset + uint64(len(part.Data))
		part.HasMore = end < uint64(len(whole.Data))
		patience := period * time.Duration(1+len(part.Data)/bytesPerPeriod)
		if answer, err = call(context.Background(), g, patience, raftMethod, member, &part); err != nil {
			return nil, err
		}
		part.Offset = end
	}
	return answer, nil
}

func (g *Group) handleBatch(ctx context.Context, batch *quorumv1.Batch) (*quorumv1.Batch, error) {
	answer, err := new(quorumv1.Batch), errNoReplica
	g.do(func() {
		r, sender := g.replica, hearsay.CallerID(ctx)
		if r == nil || batch.Group != g.id() || batch.To != r.id || batch.From == r.id || batch.From == raft.None || raft.IsLocalMsgTarget(batch.From) {
			return
		}
		var data []byte
		if data, err = r.links.assemble(sender, batch); err != nil {
			return
		}
		if len(r.links.members) >= maxSenders {
			clear(r.links.members)
		}
		r.links.members[batch.From] = sender
		r.guard(func() error {
			if err := r.receive(batch.From, locktable.Period(batch.Period), historyOf(batch), data); err != nil {
				return err
			}
			if r.lastCommand != historyOf(batch).lastCommand { // spares the heartbeats of an idle group
				r.addHistory(answer)
			}
			answer.Data, _ = r.links.take(func(m *raftpb.Message) bool { return m.GetTo() == batch.From && raft.IsResponseMsg(m.GetType()) })
			return nil
		})
	})
	return answer, err
}

// assemble returns the data of a batch with its last part, and nil before.
func (l *links) assemble(sender string, part *quorumv1.Batch) ([]byte, error) {
	if part.Transfer == 0 {
		return part.Data, nil
	}
	if part.Offset == 0 {
		if len(l.transfers) >= maxTransfers { // only a leader sends long batches
			clear(l.transfers)
		}
		l.transfers[sender] = &transfer{id: part.Transfer}
	}
	t := l.transfers[sender]
	if t == nil || t.id != part.Transfer || uint64(len(t.data)) != part.Offset || len(t.data) > maxTransferBytes {
		return nil, errOutOfOrder
	}
	t.data = append(t.data, part.Data...)
	if part.HasMore {
		return nil, nil
	}
	delete(l.transfers, sender)
	return t.data, nil
}

// receive gives Raft the messages of a batch, up to the first invalid one. An error must stop the replica.
func (r *replica) receive(from uint64, period time.Duration, other history, data []byte) error {
	if r.mustGiveWay(other) {
		return errForked
	}
	for len(data) > 0 {
		encoded, size := protowire.ConsumeBytes(data)
		m := new(raftpb.Message)
		if size < 0 || proto.Unmarshal(encoded, m) != nil || !isValid(m) {
			return nil
		}
		data, m.From, m.To = data[size:], new(from), new(r.id)
		if err := r.checkHistory(m); errors.Is(err, errForked) && r.lastCommand.isAfter(other.lastCommand) {
			return nil // the sender gives way when it hears of that command
		} else if err != nil {
			return err
		}
		if (m.GetType() == raftpb.MsgPreVote || m.GetType() == raftpb.MsgVote) && r.g.isOutdated(m.GetIndex()) {
			continue
		}
		if !r.hasLeader() {
			_ = r.raft.ForgetLeader() // it reports no errors
		}
		_ = r.raft.Step(m) // it fails for the response of a replica that has been removed
		if status := r.raft.BasicStatus(); status.Lead == from && m.GetTerm() == status.GetTerm() {
			r.noteLeader(from, status.GetTerm(), period)
		} else if m.GetType() == raftpb.MsgVote && status.GetVote() == from {
			r.election.quietSince, r.election.campaignAt = r.g.now.monotonic, 0
		}
		if err := r.advance(); err != nil {
			return err
		}
	}
	return nil
}

// isValid reports whether another replica can have sent a message. Raft trusts its input.
func isValid(m *raftpb.Message) bool {
	if m.GetTerm() == 0 {
		return m.GetType() == raftpb.MsgPreVoteResp && m.GetReject()
	}
	switch m.GetType() {
	case raftpb.MsgApp:
		for i, e := range m.Entries {
			if e.GetIndex() != m.GetIndex()+uint64(i)+1 || e.GetTerm() > m.GetTerm() {
				return false
			}
		}
		return true
	case raftpb.MsgSnap:
		_, err := locktable.Restore(m.Snapshot.GetData())
		return err == nil && len(m.Snapshot.GetMetadata().GetConfState().GetVoters()) > 0
	case raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp:
		return len(m.Context) == 0 || len(m.Context) == 8 // the number of a round
	case raftpb.MsgAppResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgTimeoutNow:
		return true
	}
	return false
}
