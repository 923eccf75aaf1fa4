package sim

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/coroutine"
)

// function is a function that Node.Go runs.
type function struct {
	*coroutine.Routine
	process *process
	// ctx and condition are the arguments of the present Await, and isMet the last result of condition.
	// They are nil before the beginning.
	ctx       context.Context
	condition func() bool
	isMet     bool
	hasEnded  bool
}

// Go runs code that waits, like a go statement in a program. f begins at this instant, or with the
// next Run, and can wait: in the methods that take a context, in loops over events and changes, and
// in the requests of Client. Time passes only there. Only one function runs at a time, so the run stays
// repeatable.
//
//	n.Go(func() {
//		if err := n.WaitJoined(context.Background()); err != nil {
//			return // the node has stopped
//		}
//		…
//	})
//
// While the process is paused, f does not continue. After a crash it never does: only its deferred
// functions still run, so that nothing stays in memory. After the process has left, all waits return
// an error. Go does nothing if the node does not run.
//
// Call Cluster.Close at the end of a test in which functions still wait.
func (n *Node) Go(f func()) {
	if n.process != nil {
		n.process.start(f)
	}
}

// start runs a function in the process.
func (p *process) start(f func()) {
	c := p.node.cluster
	run := &function{process: p}
	run.Routine = coroutine.New(func() {
		defer func() {
			if cause := recover(); cause != nil && !p.hasCrashed {
				c.end(&Failure{
					Seed: c.options.Seed, Rule: "panic", Node: p.node.ID(), At: c.Now(), Events: c.sim.Log().Recent(),
					Err: fmt.Errorf("%v\n%s", cause, debug.Stack()),
				})
			}
		}()
		f()
	})
	c.functions = append(c.functions, run)
}

// Await waits until a condition holds. It calls condition at once, and then after every instant at
// which an event happened, but not again after a result of true. So condition may take a free lock.
//
// Await returns the cause of ctx if ctx is done first, and an error that matches hearsay.ErrClosed if
// the process stops first. Create ctx with Node.Context or Node.WithTimeout if it needs a time limit.
func (n *Node) Await(ctx context.Context, condition func() bool) error {
	f, err := n.waiting(ctx)
	if err != nil {
		return err
	}
	return f.await(ctx, condition)
}

func (f *function) await(ctx context.Context, condition func() bool) error {
	for f.isMet = condition(); !f.isMet; f.Wait() {
		switch {
		case f.process.hasEnded:
			return f.process.machine.Err()
		case ctx.Err() != nil:
			return context.Cause(ctx)
		}
		f.ctx, f.condition = ctx, condition
	}
	return nil
}

// errOutside is the error of all methods that wait, if the caller cannot.
var errOutside = errors.New("only a function that this node runs with Node.Go can wait: call it there")

// ordinaryRemedy ends the errors about code that the simulator cannot control.
const ordinaryRemedy = "or test the service with apptest.Run, which allows ordinary Go"

// waiting returns the running function, if it belongs to the node and can wait with ctx.
func (n *Node) waiting(ctx context.Context) (*function, error) {
	c := n.cluster
	f := c.running
	if f == nil || f.process.node != n {
		return nil, fmt.Errorf("sim: %v: %w", n, errOutside)
	}
	if f.IsOutside() { // this goroutine races with the simulator, so the run cannot even end
		panic(fmt.Sprintf("sim: %v is used by an ordinary goroutine, as of a go statement or a WaitGroup: use Node.Go, %s", n, ordinaryRemedy))
	}
	if _, isReal := ctx.Deadline(); isReal {
		err := fmt.Errorf("a context on %v expires in real time, which does not pass here: use Node.WithTimeout, %s", n, ordinaryRemedy)
		c.end(c.ruleFailure("real time", err)) // a caller that retries would hide the cause
		return nil, fmt.Errorf("sim: %w", err)
	}
	f.process.countTurn("a function waits in a loop for something that has happened, or after the end of the process")
	if c.runErr != nil {
		f.Exit()
	}
	return f, nil
}

// isDue reports whether the function can continue.
func (f *function) isDue() bool {
	p := f.process
	switch {
	case f.hasEnded, !p.hasEnded && p.node.Paused():
		return false
	case f.condition == nil:
		return true
	}
	f.isMet = f.condition()
	return f.isMet || p.hasEnded || f.ctx.Err() != nil
}

// runFunctions continues each function that can, in the order in which they began. It reports whether
// there was one.
func (c *Cluster) runFunctions() (hasRun bool) {
	for i := 0; i < len(c.functions) && c.runErr == nil; i++ { // a function can start others
		if f := c.functions[i]; f.isDue() {
			hasRun = true
			c.continueFunction(f)
		}
	}
	c.functions = slices.DeleteFunc(c.functions, func(f *function) bool { return f.hasEnded })
	return hasRun
}

func (c *Cluster) continueFunction(f *function) {
	f.process.countTurn("its functions cause each other's conditions")
	c.running, f.hasEnded = f, true
	defer func() { c.running = nil }() // also if a test fails in the function
	f.hasEnded = f.Resume()
}

// endFunctions ends the functions that cannot continue: those of crashed processes, and all if the run
// has ended. The one that runs now ends at its next wait.
func (c *Cluster) endFunctions() {
	for i := 0; i < len(c.functions); i++ { // a deferred function can start others
		if f := c.functions[i]; f != c.running && !f.hasEnded && (f.process.hasCrashed || c.runErr != nil) {
			outer := c.killed
			f.hasEnded, c.killed = true, f
			f.Kill()
			c.killed = outer
		}
	}
}

// exitCrashed does not return if the function that runs now has crashed its own process.
func (c *Cluster) exitCrashed() {
	if c.running != nil && c.running.process.hasCrashed {
		c.running.Exit()
	}
}

// errClosed is the error of a run after Close.
var errClosed = errors.New("sim: the cluster is closed")

// Close stops the run and the functions of Node.Go that still wait, which otherwise keep the cluster
// in memory. Only their deferred functions still run. Tests without Node.Go do not need it.
func (c *Cluster) Close() {
	c.end(errClosed)
	c.endFunctions()
}
