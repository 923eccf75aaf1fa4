package daemon

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// This file has the signals of the agent and of app.Main. None of them may end a member without its stop, except a second interrupt.
//
//	SIGINT, SIGTERM  stop both
//	SIGHUP           reloads the agent, and stops a service if its terminal has closed
//	SIGPIPE          has no effect

// SecondSignalDelay is the time after the first signal in which further signals have no effect. Some supervisors, such as
// timeout(1), send the same signal twice.
const SecondSignalDelay = time.Second

// TerminalCloseTime is how long a closing terminal may still exist after its SIGHUP: an exiting shell sends that first.
const TerminalCloseTime = 200 * time.Millisecond

// errHangUp is the reason for a stop by SIGHUP.
var errHangUp = errors.New("the terminal has closed")

// CatchInterrupts returns a context that ends with SIGINT or SIGTERM. After release, these signals end the process again.
func CatchInterrupts(ctx context.Context) (interrupted context.Context, release context.CancelFunc) {
	return signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
}

// AllowSecondSignal lets a second signal end the process at once. It takes the results of CatchInterrupts.
func AllowSecondSignal(interrupted context.Context, release context.CancelFunc) (cancel func() bool) {
	return context.AfterFunc(interrupted, func() { time.AfterFunc(SecondSignalDelay, release) })
}

// CatchHangUps returns a channel that receives SIGHUP until release. From then on, SIGPIPE has no effect.
func CatchHangUps() (_ <-chan os.Signal, release func()) {
	outliveLogReader()
	hangUps := make(chan os.Signal, 1)
	signal.Notify(hangUps, syscall.SIGHUP)
	return hangUps, func() { signal.Stop(hangUps) }
}

// StopOnHangUp is CatchHangUps for a daemon that has nothing to reload. It returns a context that also ends when the terminal of the
// process closes, unless the process was started to ignore that, as by nohup(1).
//
// Any other SIGHUP has no effect here. The program may use it to reload its own settings, and Go cannot tell whether it does.
func StopOnHangUp(ctx context.Context) (stopped context.Context, release func()) {
	if signal.Ignored(syscall.SIGHUP) {
		outliveLogReader()
		return ctx, func() {}
	}
	hangUps, releaseHangUps := CatchHangUps()
	stopped, cancel := context.WithCancelCause(ctx)
	if hasTerminal() {
		go func() { cancel(awaitClosedTerminal(stopped, hangUps)) }()
	}
	return stopped, func() {
		cancel(nil)
		releaseHangUps()
	}
}

// awaitClosedTerminal returns errHangUp after a SIGHUP that leaves the process without a terminal, or nil when ctx ends.
func awaitClosedTerminal(ctx context.Context, hangUps <-chan os.Signal) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-hangUps:
			time.Sleep(TerminalCloseTime)
			if !hasTerminal() {
				return errHangUp
			}
		}
	}
}

// hasTerminal reports whether the process has a controlling terminal.
func hasTerminal() bool {
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	_ = terminal.Close() // nothing was written
	return true
}

// outliveLogReader keeps Go from ending the process when the reader of its log has gone. It does not use signal.Ignore, which the
// programs that the process starts would inherit.
func outliveLogReader() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }
