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

// links carries Raft's messages in the node's calls. All messages for one receiver form a batch, which is one call. A
// batch of more than partBytes is a transfer, and takes several calls in turn. Raft responses that are ready at once
// travel back in the call's response. Raft tolerates loss and reordering, so nothing is retried here.
type links struct {
	// outbox has the messages that Raft has produced since the last call of send.
	outbox []*raftpb.Message
	// members has the node IDs of recent senders, by Raft ID. A new replica needs them to respond before its table names
	// any voter.
	members map[uint64]string
	// transfers has the incoming transfers that are incomplete, by the sender's node ID.
	transfers map[string]*transfer
	// isBusy has the Raft IDs of the receivers to which a bulk batch (see bytesPerInterval) is on its way.
	isBusy map[uint64]bool
}

func newLinks() links {
	return links{members: map[uint64]string{}, transfers: map[string]*transfer{}, isBusy: map[uint64]bool{}}
}

// transfer is a long batch that is being received.
type transfer struct {
	// id is the random number that all its parts carry.
	id uint64
	// data has the parts so far.
	data []byte
}

const (
	maxSenders   = 64
	maxTransfers = 2
	// maxTransferBytes limits one transfer, and so the size of a snapshot.
	maxTransferBytes = 32 << 20
	// bytesPerInterval is what a slow link is assumed to carry in a probe interval. A batch with more bytes of entries or
	// snapshot is a bulk batch.
	bytesPerInterval = 8 << 10
)

var (
	errNoReplica  = errors.New("the member has no such replica")
	errOutOfOrder = errors.New("an earlier part of the batch is missing")
)

// memberOf returns the name of the member with a Raft ID, or "".
func (r *replica) memberOf(id uint64) string {
	if id == r.id { // if this member was renamed, the table may still have its old name
		return r.g.node.ID()
	}
	for _, v := range r.table.Voters {
		if v.Replica == id {
			return v.Member
		}
	}
	return r.links.members[id]
}

// take removes the matching messages from the outbox, and encodes them, each after its length.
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
		// A leader's tick makes two heartbeats. The second also serves ReadIndex, so the first is redundant.
		if m.GetType() == raftpb.MsgHeartbeat && i+1 < len(taken) && taken[i+1].GetType() == raftpb.MsgHeartbeat {
			continue
		}
		// The batch names the sender and the receiver once for all messages.
		m.From = nil
		m.To = nil
		encoded, _ := proto.Marshal(m) // cannot fail: the message has neither strings nor required fields
		data = protowire.AppendBytes(data, encoded)
		if m.GetType() == raftpb.MsgSnap {
			hasSnapshot = true
		}
	}
	return data, hasSnapshot
}

// size returns the encoded size of the matching messages in the outbox.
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
// Raft repeats an unacknowledged append after each heartbeat. A bulk batch can take longer than that, and the repeats
// would congest the link. So entries and snapshots for that receiver are dropped until the bulk batch has arrived or
// failed. Heartbeats travel in separate calls meanwhile, because leases depend on them.
func (r *replica) sendTo(to uint64) {
	l := &r.links
	all := func(m *raftpb.Message) bool { return m.GetTo() == to }
	ofLog := func(m *raftpb.Message) bool {
		carriesLog := m.GetType() == raftpb.MsgApp || m.GetType() == raftpb.MsgSnap
		return m.GetTo() == to && carriesLog
	}
	switch {
	case l.isBusy[to]:
		_, hasSnapshot := l.take(ofLog)
		if hasSnapshot { // Raft sends a snapshot again only after a failure
			r.raft.ReportSnapshot(to, raft.SnapshotFailure)
		}
	case l.size(ofLog) > bytesPerInterval:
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
	batch := quorumv1.Batch{Group: g.id(), From: r.id, To: to, Period: microseconds(g.interval), Data: data}
	batch.Heard = r.heardOf(to)
	r.addHistory(&batch)
	if len(data) > partBytes {
		batch.Transfer = g.newID()
	}
	member := r.memberOf(to)
	interval := r.election.interval
	isRefused := g.refuses(member)
	g.node.Go(func() {
		var response *quorumv1.Batch
		err := errOldMember
		if !isRefused {
			response, err = g.callInParts(member, interval, batch)
		}
		g.do(func() {
			done()
			r.runRaft(func() error {
				if hasSnapshot && err == nil {
					r.raft.ReportSnapshot(to, raft.SnapshotFinish)
				} else if hasSnapshot {
					r.raft.ReportSnapshot(to, raft.SnapshotFailure)
				}
				if err != nil {
					r.raft.ReportUnreachable(to)
					return nil
				}
				if err := r.checkBeat(response.Heard); err != nil {
					return err
				}
				// A response omits the history (raft_rollback.go) if its last command is the same as in the request.
				return r.receive(to, r.election.interval, cmp.Or(historyOf(response), historyOf(&batch)), response.Data)
			})
		})
	})
}

// callInParts sends a batch in as many calls as it needs, and returns the response to the last. Longer parts get longer
// timeouts.
func (g *Group) callInParts(member string, interval time.Duration, whole quorumv1.Batch) (response *quorumv1.Batch, err error) {
	part := whole
	for part.Data = range slices.Chunk(whole.Data, partBytes) {
		end := part.Offset + uint64(len(part.Data))
		part.HasMore = end < uint64(len(whole.Data))
		patience := interval * time.Duration(1+len(part.Data)/bytesPerInterval)
		response, err = call(context.Background(), g, patience, raftMethod, member, &part)
		if err != nil {
			return nil, err
		}
		part.Offset = end
	}
	return response, nil
}

func (g *Group) handleBatch(ctx context.Context, batch *quorumv1.Batch) (*quorumv1.Batch, error) {
	response := new(quorumv1.Batch)
	err := errNoReplica
	g.do(func() {
		r := g.replica
		sender := hearsay.CallerID(ctx)
		isForThisReplica := r != nil && batch.Group == g.id() && batch.To == r.id
		isSenderValid := batch.From != batch.To && batch.From != raft.None && !raft.IsLocalMsgTarget(batch.From)
		if !isForThisReplica || !isSenderValid || g.refuses(sender) {
			return
		}
		var data []byte
		data, err = r.links.assemble(sender, batch)
		if err != nil {
			return
		}
		if len(r.links.members) >= maxSenders {
			clear(r.links.members)
		}
		r.links.members[batch.From] = sender
		response.Heard = r.heardOf(batch.From)
		r.runRaft(func() error {
			if err := r.checkBeat(batch.Heard); err != nil {
				return err
			}
			if err := r.receive(batch.From, locktable.Interval(batch.Period), historyOf(batch), data); err != nil {
				return err
			}
			if r.lastCommand != historyOf(batch).lastCommand { // otherwise omitted, to keep an idle group's traffic small
				r.addHistory(response)
			}
			response.Data, _ = r.links.take(func(m *raftpb.Message) bool {
				return m.GetTo() == batch.From && raft.IsResponseMsg(m.GetType())
			})
			return nil
		})
	})
	return response, err
}

// assemble adds one part of a batch. It returns the batch's data when that is complete, and nil before.
func (l *links) assemble(sender string, part *quorumv1.Batch) ([]byte, error) {
	// A batch that fits into one call has no transfer ID.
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
	isNextPart := t != nil && t.id == part.Transfer && uint64(len(t.data)) == part.Offset
	if !isNextPart || len(t.data) > maxTransferBytes {
		return nil, errOutOfOrder
	}
	t.data = append(t.data, part.Data...)
	if part.HasMore {
		return nil, nil
	}
	delete(l.transfers, sender)
	return t.data, nil
}

// receive passes the messages of a batch to Raft, up to the first invalid one. from, interval and other are the sender's
// Raft ID, probe interval and history. The checks against restored disks are in raft_rollback.go. An error must stop the
// replica.
func (r *replica) receive(from uint64, interval time.Duration, other history, data []byte) error {
	if r.mustGiveWay(other) {
		return errForked
	}
	for len(data) > 0 {
		encoded, size := protowire.ConsumeBytes(data)
		m := new(raftpb.Message)
		if size < 0 {
			return nil
		}
		err := proto.Unmarshal(encoded, m)
		if err != nil || !isValid(m) {
			return nil
		}
		data = data[size:]
		m.From = new(from)
		m.To = new(r.id)
		err = r.checkHistory(m)
		if errors.Is(err, errForked) && r.lastCommand.isAfter(other.lastCommand) {
			return nil // this log has the later command, so the sender is the one to discard its log
		}
		if err != nil {
			return err
		}
		asksForVote := m.GetType() == raftpb.MsgPreVote || m.GetType() == raftpb.MsgVote
		// Give no vote to a log that ends before a known change of voters.
		if asksForVote && r.g.isOutdated(m.GetIndex()) {
			continue
		}
		// Raft refuses votes while it believes in a leader. A follower is never ticked, so it must be told of the
		// timeout.
		if !r.hasLeader() {
			_ = r.raft.ForgetLeader() // it reports no errors
		}
		_ = r.raft.Step(m) // it fails for the response of a replica that has been removed
		if status := r.raft.BasicStatus(); status.Lead == from && m.GetTerm() == status.GetTerm() {
			r.noteLeader(from, status.GetTerm(), interval)
		} else if m.GetType() == raftpb.MsgVote && status.GetVote() == from {
			r.election.quietSince = r.g.now.monotonic
			r.election.campaignAt = 0
		}
		if err := r.advance(); err != nil {
			return err
		}
	}
	return nil
}

// isValid reports whether a correct replica can have sent m. Raft trusts its input, and may panic on anything else.
func isValid(m *raftpb.Message) bool {
	// Raft takes term 0 for a local message. Only a replica that has no term yet sends it, when it rejects a pre-vote.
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
		return len(m.Context) == 0 || len(m.Context) == 8 // Raft's counter for ReadIndex
	case raftpb.MsgAppResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgTimeoutNow:
		return true
	}
	return false
}
