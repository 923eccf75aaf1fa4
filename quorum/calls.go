package quorum

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// The members of a group talk through the node's calls, so the quorum needs no port of its own. This file lists the
// methods.

const methodPrefix = unlinked.QuorumPrefix

var (
	// raftMethod carries Raft messages between candidates (raft_links.go).
	raftMethod = hearsay.NewMethod[quorumv1.Batch, quorumv1.Batch](methodPrefix + "raft")
	// renewMethod renews the lease of a session (session.go, leader_renewal.go).
	renewMethod = hearsay.NewMethod[quorumv1.Renewal, quorumv1.Lease](unlinked.RenewalMethod)
	// inquireMethod asks the Raft leader about the group (status.go).
	inquireMethod = hearsay.NewMethod[quorumv1.Inquiry, quorumv1.Overview](methodPrefix + "inquire")
	// accessMethod reads and writes the values stored with locks (values.go).
	accessMethod = hearsay.NewMethod[quorumv1.Access, quorumv1.Accessed](methodPrefix + "access")
	// wakeMethod lets the Raft leader tell a process to renew now, because there is news for it. The request is the
	// group's ID.
	wakeMethod = hearsay.NewMethod[wire.UInt64Value, wire.Empty](methodPrefix + "wake")
	// remindMethod tells a voter the last of its beats that a member has heard (raft_beats.go).
	remindMethod = hearsay.NewMethod[quorumv1.Beat, wire.Empty](methodPrefix + "remind")
)

const (
	// callIntervals is the timeout of a call, in probe intervals.
	callIntervals = 2
	// partBytes is the size at which long data is divided among several calls, so that each stays within the size limit
	// of calls.
	partBytes = 64 << 10
)

func (g *Group) handleCalls() error {
	return errors.Join(
		raftMethod.Handle(g.node, g.handleBatch),
		renewMethod.Handle(g.node, g.handleRenewal),
		inquireMethod.Handle(g.node, g.handleInquiry),
		wakeMethod.Handle(g.node, g.handleWake),
		accessMethod.Handle(g.node, g.handleAccess),
		remindMethod.Handle(g.node, g.handleReminder),
	)
}

// call calls method on member, with a timeout of callIntervals times interval.
func call[Q, A any](
	ctx context.Context, g *Group, interval time.Duration, method hearsay.Method[Q, A], member string, request *Q,
) (*A, error) {
	ctx, cancel := g.node.WithTimeout(ctx, callIntervals*interval)
	defer cancel()
	return method.Call(ctx, g.node, member, request)
}

// grantsThatFit returns a copy of as many leading grants as fit into one renewal or response. These messages must arrive
// in time even on a slow link, or the lease ends.
func grantsThatFit(grants []quorumv1.Grant) []quorumv1.Grant {
	count := 0
	for size := 0; count < len(grants) && size < bytesPerInterval/2; count++ {
		size += grants[count].Size()
	}
	return slices.Clone(grants[:count])
}
