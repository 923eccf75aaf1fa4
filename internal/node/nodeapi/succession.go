package nodeapi

import (
	"context"
	"fmt"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/membership"
)

// This file has the rule for stops: a stop takes neither "not yet" nor "silent" for "nobody".
//
// A part waits for a known successor, and fails if that is unfinished at the deadline. It does the same for a successor that
// it has lost during the stop (Successors). If it has none, it waits for the newcomers, whose programs may still start the
// part. They may also never do so. That wait is therefore bounded, shared by all steps of a stop, and ends without an error.

// Succession is how far a part has come with handing over its work.
type Succession uint8

const (
	// HandedOver means that nothing is left which a successor could take.
	HandedOver Succession = iota
	// Unfinished means that a known successor has yet to take some.
	Unfinished
	// NoSuccessor means that some is left, and that no member which has started the part can take it.
	NoSuccessor
	// Kept means that some is left which is safe where it is, or cannot move at present.
	Kept
	// Failed means that some is lost, and that waiting does not help.
	Failed
	// Interrupted means that some is left, because a member that was to take it has fallen silent or cannot store.
	Interrupted
)

// StoppingPart is a part with work to hand over.
type StoppingPart struct {
	// Look returns the present state, and the reason for Unfinished, Failed or Interrupted. It must not wait.
	Look func() (Succession, error)
	// RunsOn reports whether a member has started the part, so that Look takes it into account.
	RunsOn func(membership.Member) bool
	// Successors, unless nil, also gets the newcomers that start the part during the stop.
	Successors Successors
}

// Successors has the members that could take over one part of a stopping node. It is safe for concurrent use.
type Successors interface {
	// Expect adds those of some live members that could take over.
	Expect(members []membership.Member)
	// Lost returns the sorted IDs of the expected members that do not answer, or have crashed and not started the part again.
	Lost() []string
	// Close ends the tracking.
	Close()
}

const (
	// ReturnPeriods is for how many probe intervals a stop without an earlier deadline waits for the return of a member that it needs.
	ReturnPeriods = 60
	// successionInterval is the time between two looks at a stopping part.
	successionInterval = 25 * time.Millisecond
)

// HandOver waits for the successors of a part, and returns its last state.
func HandOver(ctx context.Context, host Host, node Scheduler, part StoppingPart) (Succession, error) {
	var interruption time.Duration
	for {
		// This comes first, so that Look sees a member that starts the part meanwhile.
		newcomers := host.AwaitedNewcomers(ctx)
		if part.Successors != nil {
			part.Successors.Expect(newcomers)
		}
		mayGetSuccessor := slices.ContainsFunc(newcomers, func(other membership.Member) bool { return !part.RunsOn(other) })
		state, reason := part.Look()
		if state == Interrupted {
			interruption += successionInterval
		} else {
			interruption = 0
		}
		mayResume := state == Interrupted && interruption <= host.ReturnPatience()
		mustWait := state == Unfinished || mayResume || state == NoSuccessor && mayGetSuccessor
		if !mustWait {
			return state, reason
		}
		err := Sleep(ctx, node, successionInterval)
		if err != nil && state == NoSuccessor {
			return state, nil
		}
		if err != nil {
			return state, fmt.Errorf("%w: %w", reason, errortext.Cause(err))
		}
	}
}

// Interruption returns the reason for the state Interrupted. what is the work, and members are those that were to take it.
func Interruption(what string, members []string) error {
	problem := "was to take " + what + ", but does not answer"
	if len(members) > 1 {
		problem = "were to take " + what + ", but do not answer"
	}
	return fmt.Errorf("%s %s or cannot store, so keep this member's volume", diagnosis.List(members), problem)
}

// IsUnhealthy reports what the node has published last. The view shows that only a moment later.
func IsUnhealthy(metadata *hearsayv1.MetadataReplica) bool {
	return membership.Health(metadata.Own().Health) == membership.HealthUnhealthy
}

// IsStaying reports whether a member can be a successor: it is joining or available.
func IsStaying(member membership.Member) bool {
	if member.Status == membership.StatusJoining {
		member.Status = membership.StatusUp
	}
	return member.Available()
}

// Sleep waits for a time. It returns an error if ctx or the node ends.
func Sleep(ctx context.Context, node Scheduler, d time.Duration) error {
	limited, cancel := node.WithTimeout(ctx, d)
	defer cancel()
	err := node.WaitSignal(limited, nil)
	if limited.Err() == nil {
		return err
	}
	return context.Cause(ctx)
}
