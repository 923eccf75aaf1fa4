package quorum

import (
	"errors"
	"fmt"
	"io"
	"log"
	"runtime/debug"

	"go.etcd.io/raft/v3"

	"github.com/hearsay-gossip/hearsay/quorum/internal/raftlog"
)

// etcd's Raft panics when one of its invariants is broken. The quorum runs inside the application's process, so this file
// turns such panics, and other failures of the replica, into the loss of one vote.

// errContradicts completes a finding's sentence about this member's log: "… because it contradicts …".
var errContradicts = errors.New("it contradicts the log of the group")

// halt records that a bug has stopped the replica. The member then does not vote until it restarts, or its log is
// replaced.
type halt struct {
	// log is the log on which the replica failed, or nil. The halt applies while Group.log is this log.
	log *raftlog.Log
	// cause is the error or panic, for the finding.
	cause error
}

func (g *Group) isHalted() bool { return g.halt.log == g.log }

// runRaft calls use, which drives Raft, and handles its error or panic. It does nothing if the replica has been stopped,
// so late callbacks are harmless.
//
// A log that contradicts the group's is discarded, and the member rejoins as a new candidate. Any other failure halts the
// replica and keeps the log: all voters apply the same entries, so one bug would otherwise destroy all logs.
func (r *replica) runRaft(use func() error) {
	g := r.g
	if g.replica != r {
		return
	}
	err := g.catchPanic(use)
	switch {
	case err == nil, g.replica != r: // nothing has failed, or a nested call has stopped the replica already
	case errors.Is(err, errForked), errors.Is(err, errRolledBack), errors.Is(err, errOldCopy), errors.Is(err, errContradicts):
		// The first three are the signs of a restored disk (raft_rollback.go).
		g.discardLog(err.Error())
	default:
		g.halt = halt{g.log, err}
		g.stopReplica()
	}
}

// catchPanic returns the result of a function, or its panic as an error.
func (g *Group) catchPanic(use func() error) (err error) {
	defer func() {
		cause := recover()
		switch cause.(type) {
		case nil: // no panic
		case brokenInvariant:
			err = fmt.Errorf("%w (%.200q)", errContradicts, cause)
		default:
			err = fmt.Errorf("panic: %.200q", fmt.Sprint(cause))
			g.node.Logger().Error("the quorum has panicked", "error", err, "stack", string(debug.Stack()), "finding", findingHalted)
		}
	}()
	return use()
}

// brokenInvariant is the value with which raftLogger panics. Raft calls its logger's Panic if a log contradicts what
// other replicas know of it, as after the restore of a disk. The type tells these panics from all others.
type brokenInvariant string

// raftLogger prints nothing, and marks its panics.
type raftLogger struct{ raft.Logger }

var silentLogger = raftLogger{&raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)}}

func (raftLogger) Panic(args ...any) { panic(brokenInvariant(fmt.Sprint(args...))) }

func (raftLogger) Panicf(format string, args ...any) {
	panic(brokenInvariant(fmt.Sprintf(format, args...)))
}
