//go:build unix

package supervisor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/agent/proc"
)

// Job is the command's side of a supervisor. A process has at most one, and no other children.
type Job struct {
	supervisor      *exec.Cmd
	exited          <-chan struct{}
	orders, reports *os.File
	program         tree
}

// Prepare starts the supervisor of a program, so that a handover need not wait for that.
func Prepare(program []string, stdin io.Reader, stdout, stderr io.Writer) (*Job, error) {
	self, err := os.Executable()
	if err = errors.Join(err, proc.AdoptOrphans()); err != nil {
		return nil, err
	}
	j := &Job{supervisor: exec.Command(self, Argument)}
	j.supervisor.Stdin, j.supervisor.Stdout, j.supervisor.Stderr = stdin, stdout, stderr
	j.supervisor.SysProcAttr = supervisorAttributes()
	if err := j.start(program); err != nil {
		j.Close()
		return nil, fmt.Errorf("starting the program's supervisor: %w", err)
	}
	return j, nil
}

func (j *Job) start(program []string) (err error) {
	var orders, reports *os.File
	if orders, j.orders, err = os.Pipe(); err != nil {
		return err
	}
	defer orders.Close()
	if j.reports, reports, err = os.Pipe(); err != nil {
		return err
	}
	defer reports.Close()
	// ExtraFiles would replace the descriptors 3 and 4, which may be meant for the program. A duplicate is inherited under a free number.
	for _, pipe := range []*os.File{orders, reports} {
		descriptor, err := syscall.Dup(int(pipe.Fd()))
		if err != nil {
			return err
		}
		defer syscall.Close(descriptor)
		j.supervisor.Args = append(j.supervisor.Args, strconv.Itoa(descriptor))
	}
	j.supervisor.Args = append(j.supervisor.Args, program...)
	j.exited, err = proc.Start(j.supervisor)
	return err
}

// Close ends the supervisor.
func (j *Job) Close() {
	_ = j.orders.Close()
	if j.exited != nil {
		<-j.exited // Run has reported a failure
	}
	_ = j.reports.Close()
}

// renewal is the result of a Renew.
type renewal struct {
	lease countdown
	err   error
}

// Run runs the program with further variables, and passes the signals of this process on to it. ctx only prevents the start.
// An error means that the supervisor has failed, and that the processes got SIGKILL.
func (j *Job) Run(ctx context.Context, variables []string, renew Renew) (Result, error) {
	signals := catchSignals()
	defer signal.Stop(signals)
	if ctx.Err() != nil {
		return Result{Outcome: Canceled}, nil
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	send(j.orders, order{Variables: variables})
	reports, renewals := receive[report](j.reports), make(chan renewal, 1)
	var overdue <-chan time.Time
	for {
		select {
		case r, ok := <-reports:
			if !ok {
				return j.abort(reports, "its supervisor process has ended")
			}
			if r.Result != nil {
				return *r.Result, nil
			}
			j.program.pid = r.Program
			go func() {
				began := readClocks()
				lease, err := renew(ctx)
				renewals <- renewal{countdown{lease, began}, err}
			}()
		case r := <-renewals:
			if r.err != nil {
				send(j.orders, order{Lost: r.err.Error()})
				continue
			}
			send(j.orders, order{Lease: &r.lease.Lease})
			if r.lease.Valid > 0 { // halfway between the supervisor's SIGKILL and the end of the lease
				overdue = time.After(r.lease.untilKill(readClocks()) + r.lease.Margin/6)
			}
		case s := <-signals:
			if s != syscall.SIGTSTP { // a stopped program would keep the lock from all others
				send(j.orders, order{Signal: int(s.(syscall.Signal))})
			}
		case <-overdue:
			return j.abort(reports, reasonExpired)
		}
	}
}

// abort does the work of a supervisor that was killed or stopped.
func (j *Job) abort(reports <-chan report, reason string) (Result, error) {
	_ = j.supervisor.Process.Kill() // it may have ended
	for r := range reports {
		if r.Result != nil { // it was this process that stood still
			return *r.Result, nil
		}
		j.program.pid = r.Program
	}
	for j.program.signal(syscall.SIGKILL) {
		time.Sleep(killInterval)
	}
	return Result{}, errors.New("ended the program, because " + reason)
}
