//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"net/rpc"
	"os"
	"runtime/pprof"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
)

// A worker is a child process that runs this program, as a member of hearsay, as an HTTP service, or as the clients of any
// system. Its parent calls the exported methods of Worker with net/rpc, over standard input and output. It ends when that input does.

// workerVariable is set in the environment of a worker.
const workerVariable = "MAP_WORKER"

// none is the argument or result of a method that needs none.
type none = struct{}

// pipes joins two pipes into a connection.
type pipes struct {
	io.Reader
	io.WriteCloser
}

// child is the parent's handle of a worker.
type child struct {
	*process.Process
	// name is the name of its node and its folder.
	name string
	// rpc is the connection to it.
	rpc *rpc.Client
}

// call runs a method of Worker. result may be nil.
func (c *child) call(ctx context.Context, method string, argument, result any) error {
	call := c.rpc.Go("Worker."+method, argument, result, nil)
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-call.Done:
	}
	if call.Error != nil {
		return fmt.Errorf("%s on %s: %w", method, c.name, call.Error)
	}
	return nil
}

// Worker is the state of a worker. The parent calls one method at a time, beginning with one whose name starts with Open.
type Worker struct {
	// member is used only with hearsay.
	member
	// db takes the requests.
	db database
	// stopLightLoad is set by BeginLightLoad.
	stopLightLoad func() Outcome
	// profile is the file of the running CPU profile.
	profile *os.File
}

func serveParent() {
	if err := rpc.Register(new(Worker)); err != nil {
		panic(err)
	}
	rpc.ServeConn(pipes{os.Stdin, os.Stdout})
}

// Run makes requests, and fails if one does.
func (w *Worker) Run(load Load, outcome *Outcome) error {
	*outcome = load.run(context.Background(), w.db)
	return outcome.err()
}

// BeginLightLoad starts writes in the background.
func (w *Worker) BeginLightLoad(none, *none) error {
	w.stopLightLoad = startLightLoad(w.db)
	return nil
}

// EndLightLoad ends them.
func (w *Worker) EndLightLoad(_ none, outcome *Outcome) error {
	*outcome = w.stopLightLoad()
	return nil
}

// BeginProfile starts to write a CPU profile.
func (w *Worker) BeginProfile(file string, _ *none) (err error) {
	w.profile, err = os.Create(file)
	if err != nil {
		return err
	}
	return pprof.StartCPUProfile(w.profile)
}

// EndProfile completes it.
func (w *Worker) EndProfile(none, *none) error {
	pprof.StopCPUProfile()
	return w.profile.Close()
}
