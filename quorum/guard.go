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

var errContradicts = errors.New("it contradicts the log of the group")

// halt is a fault of the program that has stopped a replica. It lasts until the process ends, or a recovery replaces the log.
type halt struct {
	log   *raftlog.Log
	cause error
}

func (g *Group) isHalted() bool { return g.halt.log == g.log }

// guard runs a function that uses Raft, unless the replica has stopped. A failure costs the vote, and not the application's process.
//
// Only a log that contradicts the group's is discarded. Any other failure keeps it: all voters apply the same entries, so one bug
// would otherwise cost all logs.
func (r *replica) guard(use func() error) {
	g := r.g
	if g.replica != r {
		return
	}
	err := g.catchPanic(use)
	switch {
	case err == nil, g.replica != r:
	case errors.Is(err, errForked), errors.Is(err, errRolledBack), errors.Is(err, errContradicts):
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
		case nil:
		case brokenInvariant:
			err = fmt.Errorf("%w (%.200q)", errContradicts, cause)
		default:
			err = fmt.Errorf("panic: %.200q", fmt.Sprint(cause))
			g.node.Logger().Error("the quorum has panicked", "error", err, "stack", string(debug.Stack()))
		}
	}()
	return use()
}

// brokenInvariant is the panic of Raft's logger. Raft calls that if a log contradicts what others know of it, as after the
// restore of a disk.
type brokenInvariant string

// raftLogger prints nothing, and marks its panics.
type raftLogger struct{ raft.Logger }

var silentLogger = raftLogger{&raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)}}

func (raftLogger) Panic(args ...any) { panic(brokenInvariant(fmt.Sprint(args...))) }

func (raftLogger) Panicf(format string, args ...any) {
	panic(brokenInvariant(fmt.Sprintf(format, args...)))
}
