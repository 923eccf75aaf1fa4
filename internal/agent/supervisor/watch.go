package supervisor

import (
	"syscall"
	"time"
)

// processes are a program and its descendants.
type processes interface {
	// start starts the program. exited receives its exit code, and is closed when no process is left.
	start(variables []string) (pid int, exited <-chan int, err error)
	// forward passes on a signal that the command has received.
	forward(signal int)
	terminate()
	kill()
}

// phase is the progress of a watch.
type phase int

const (
	starting phase = iota
	running
	ending
	ended
)

const (
	// clockInterval is the longest time between two looks at the clocks. No timer counts a suspension of the host.
	clockInterval = 50 * time.Millisecond
	// killInterval is the time between two attempts to kill. A process can start another during the first.
	killInterval = 5 * time.Millisecond
)

const reasonExpired = "the lease was not renewed in time; to see why, run: hearsay quorum status"

// watch is the supervisor's decision when to start and end the processes.
type watch struct {
	processes processes
	orders    <-chan order
	report    func(report)
	now       func() instant
	sigterm   sigterm

	phase     phase
	variables []string
	pid       int
	exited    <-chan int
	askedAt   instant
	lease     countdown
	// exitedAt is nil unless the program has ended by itself.
	exitedAt *instant
	result   Result
}

func (w *watch) run() {
	first, ok := <-w.orders
	if !ok {
		return
	}
	w.variables = first.Variables
	w.ask()
	for w.phase != ended {
		select {
		case <-time.After(min(w.enforce(), clockInterval)):
		case o, ok := <-w.orders:
			if !ok {
				w.orders, o.Lost = nil, "the command has ended"
			}
			w.obey(o)
		case <-w.sigterm.own:
			w.sigterm.noteOwn()
		case <-w.sigterm.due:
			if w.phase == running { // otherwise the program has had one
				w.processes.forward(int(syscall.SIGTERM))
			}
		case code, ok := <-w.exited:
			if ok {
				w.noteExit(code)
			} else {
				w.phase = ended
			}
		}
	}
	w.report(report{Result: &w.result})
}

func (w *watch) ask() {
	w.askedAt = w.now()
	w.report(report{Program: w.pid})
}

// enforce sends the signals that are due, and returns the time until the next.
func (w *watch) enforce() time.Duration {
	if w.phase == starting {
		return clockInterval
	}
	if rest := w.lease.untilTerminate(w.now()); w.phase == running && rest > 0 {
		return rest
	}
	w.end(Result{Outcome: Lost, Reason: reasonExpired})
	rest := w.lease.untilKill(w.now())
	if w.exitedAt != nil {
		rest = min(rest, w.lease.grace()-w.now().since(*w.exitedAt))
	}
	if rest > 0 {
		return rest
	}
	w.processes.kill()
	return killInterval
}

func (w *watch) obey(o order) {
	switch {
	case o.Lost != "":
		w.end(Result{Outcome: Lost, Reason: o.Lost})
	case o.Lease != nil:
		w.extend(*o.Lease)
	case w.phase == starting:
		w.end(Result{Outcome: Canceled})
	case o.Signal == int(syscall.SIGTERM) && w.sigterm.orderedAt.IsZero():
		w.sigterm.noteOrder()
	default:
		w.processes.forward(o.Signal)
	}
}

// extend takes a renewal. After SIGTERM, that keeps the lock until the processes are gone, but only a planned stop delays SIGKILL.
func (w *watch) extend(lease Lease) {
	isGraceful := lease.Stop != "" && w.lease.untilKill(w.now()) > 0
	if lease.Valid > 0 && (w.phase != ending || isGraceful) {
		w.lease = countdown{lease, w.askedAt}
	}
	if lease.Stop != "" {
		w.end(Result{Outcome: Lost, Reason: lease.Stop})
	}
	if w.phase == starting && w.lease.untilTerminate(w.now()) > 0 {
		var err error
		if w.pid, w.exited, err = w.processes.start(w.variables); err != nil {
			w.end(Result{Outcome: NotStarted, Reason: err.Error()})
			return
		}
		w.phase = running
	}
	w.ask()
}

func (w *watch) noteExit(code int) {
	w.enforce() // after a suspension, the program may have outlived its lease
	if w.phase == running {
		w.exitedAt = new(w.now())
		w.end(Result{Outcome: Exited, Code: code})
	}
}

// end begins to end the processes. The first result counts.
func (w *watch) end(result Result) {
	switch w.phase {
	case starting:
		w.phase, w.result = ended, result
	case running:
		w.phase, w.result = ending, result
		if w.lease.untilKill(w.now()) > 0 { // otherwise a handler of SIGTERM would run beside the next holder
			w.processes.terminate()
		}
	}
}
