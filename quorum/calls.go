package quorum

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

const methodPrefix = calls.QuorumPrefix

var (
	raftMethod    = hearsay.NewMethod[quorumv1.Batch, quorumv1.Batch](methodPrefix + "raft")
	renewMethod   = hearsay.NewMethod[quorumv1.Renewal, quorumv1.Lease](calls.RenewalMethod)
	inquireMethod = hearsay.NewMethod[quorumv1.Inquiry, quorumv1.Overview](methodPrefix + "inquire")
	accessMethod  = hearsay.NewMethod[quorumv1.Access, quorumv1.Accessed](methodPrefix + "access")
	// With wakeMethod, the leader of a group tells a process to renew now.
	wakeMethod = hearsay.NewMethod[wire.UInt64Value, wire.Empty](methodPrefix + "wake")
)

const (
	// callPeriods limits the wait for an answer.
	callPeriods = 2
	// partBytes is the size at which a list or a batch is cut, so that a call stays within its limit.
	partBytes = 64 << 10
)

func (g *Group) handleCalls() error {
	return errors.Join(
		raftMethod.Handle(g.node, g.handleBatch), renewMethod.Handle(g.node, g.handleRenewal),
		inquireMethod.Handle(g.node, g.handleInquiry), wakeMethod.Handle(g.node, g.handleWake), accessMethod.Handle(g.node, g.handleAccess),
	)
}

// call calls a member, with a time limit for the given period.
func call[Q, A any](ctx context.Context, g *Group, period time.Duration, method hearsay.Method[Q, A], member string, request *Q) (*A, error) {
	ctx, cancel := g.node.WithTimeout(ctx, callPeriods*period)
	defer cancel()
	return method.Call(ctx, g.node, member, request)
}

// firstPart returns as many grants as fit one renewal. It must arrive in time on a slow link too, or the lease ends.
func firstPart(grants []quorumv1.Grant) []quorumv1.Grant {
	count := 0
	for size := 0; count < len(grants) && size < bytesPerPeriod/2; count++ {
		size += grants[count].Size()
	}
	return slices.Clone(grants[:count])
}
