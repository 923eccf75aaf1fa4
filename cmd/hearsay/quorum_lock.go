package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os/exec"
	"strconv"
	"syscall"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/agent/adminaddr"
	"github.com/hearsay-gossip/hearsay/internal/agent/supervisor"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/operate/jobs"
	"github.com/hearsay-gossip/hearsay/internal/system/oserror"
)

// The exit codes of "hearsay lock". The first two are EX_CANTCREAT and EX_TEMPFAIL of sysexits.h, and the others are those of a shell.
const (
	exitLockHeld      = 73
	exitLockLost      = 75
	exitNotExecutable = 126
	exitNoProgram     = 127
)

const (
	maxLockNameBytes = 128
	// lockPatience is how long the command waits for an answer that the agent should give at once.
	lockPatience = time.Second
	// renewalPause follows a renewal that has failed, but may succeed the next time.
	renewalPause = 20 * time.Millisecond
	// lockNoteDelay is the wait after which the command says what it waits for.
	lockNoteDelay = 2 * time.Second
	// leastRunWait is the shortest default of -timeout with -every. It outlasts the takeover of a lease of 30 s.
	leastRunWait = time.Minute
	// recordTimeout is how long the command waits for the record of a run. It outlasts an election.
	recordTimeout = 15 * time.Second
)

// lock is one run of "hearsay lock".
type lock struct {
	address string
	timeout time.Duration
	ttl     time.Duration
	try     bool
	// every is the period in which the program is to succeed once, or 0.
	every time.Duration
	node  *admin.Client
	name  string
	token uint64
	// stopReason is set once the agent has told the program to stop.
	stopReason string
}

func lockCommand(h host) *cobra.Command {
	var l lock
	c := &cobra.Command{
		Use:   "lock NAME [flags] -- PROGRAM [ARGUMENT]...",
		Short: "Run a program on one host at a time",
		Long: `Waits for the lock NAME, runs the program, and releases the lock when the program and all its
descendants have ended. The agent must take part in the quorum; see "hearsay agent -expect".

The program gets the command's standard input, output and error, and its signals. HEARSAY_LOCK
has the name, and HEARSAY_TOKEN a fencing token that is greater for each holder.

If the lock cannot be kept, the program and its descendants get SIGTERM, and then SIGKILL before
the lease ends. That also happens if the agent or this command is killed or stopped. The program
is not started again: run the command under a service manager to wait for another turn.

By default, a network outage of two seconds can end the program. With -ttl 30s, it outlasts one of
20 seconds, but the next holder waits for 38 seconds after a crash. An agent that leaves gives the
program its whole leave timeout between SIGTERM and SIGKILL.

With -every, the program succeeds once in each period, on one of the hosts on which cron starts
it. The others wait for the result. After a success they exit with 0, and print nothing. If the
program fails or its host dies, the next one runs it. Hours begin at the full hour and days at
midnight UTC, and a start counts as made at the nearest full minute. The command waits for at most
one period, or a minute if that is longer, unless you give -timeout.

Exit codes:
  0    With -every: the program has already succeeded in this period
  1    The agent is unreachable or has refused, or the wait was interrupted
  4    The lock was not granted within -timeout. With -try: there is no working quorum
  73   With -try: the lock has another holder
  75   The lock was lost, and the program was ended
  126  The program cannot be run
  127  The program was not found

If the program ends while it has the lock, the exit code is that of the program, or 128 plus the
number of the signal that ended it.`,
		Example: "  hearsay lock billing -- ./billing-worker\n  hearsay lock migration -timeout 1m -- ./migrate up\n  hearsay lock backup -every 24h -ttl 30s -- ./backup",
		Args:    l.checkOperands,
		RunE: func(c *cobra.Command, operands []string) (err error) {
			if l.address, err = adminaddr.Find(l.address); err != nil {
				return err
			}
			if l.node, err = h.newClient(l.address); err != nil {
				return err
			}
			defer l.node.Close()
			l.name = operands[0]
			if l.every > 0 && l.timeout == 0 { // else each period would add a waiting command
				l.timeout = max(l.every, leastRunWait)
			}
			return l.run(c, operands[1:])
		},
	}
	c.Flags().StringVar(&l.address, "admin", "", adminHelp)
	cli.DurationVar(c.Flags(), &l.timeout, "timeout", 0, "maximum `time` to wait for the lock (default: no limit, except with -every)")
	cli.DurationVar(c.Flags(), &l.ttl, "ttl", 0, "`time` that the lease lasts without a renewal, up to 1h (default and minimum: 4 probe intervals)")
	cli.DurationVar(c.Flags(), &l.every, "every", 0, "run the program only if it has not succeeded in this `period`, such as 24h")
	c.Flags().BoolVar(&l.try, "try", false, "exit with 73 if the lock has another holder, instead of waiting")
	return c
}

func (l *lock) checkOperands(c *cobra.Command, operands []string) error {
	switch {
	case c.ArgsLenAtDash() != 1 || len(operands) < 2:
		return cli.Usagef("give one name, two dashes and the program, such as: hearsay lock billing -- ./worker")
	case operands[0] == "" || len(operands[0]) > maxLockNameBytes || !utf8.ValidString(operands[0]):
		return cli.Usagef("NAME %.64q: give 1 to %d bytes of UTF-8", operands[0], maxLockNameBytes)
	case l.ttl < 0 || l.ttl > locks.MaxTTL:
		return cli.Usagef("-ttl %v: give a positive duration up to 1h; the lease is renewed for as long as the program runs", l.ttl)
	case c.Flags().Changed("every") && l.every < jobs.MinPeriod:
		return cli.Usagef("-every %v: give a period of at least %v, such as 24h for a daily job", l.every, jobs.MinPeriod)
	case l.timeout < 0:
		return cli.Usagef("-timeout %v: give a positive duration, or omit it to wait without a limit", l.timeout)
	}
	return nil
}

func (l *lock) run(c *cobra.Command, program []string) error {
	if err := checkProgram(program[0]); err != nil {
		return err
	}
	job, err := supervisor.Prepare(program, c.InOrStdin(), c.OutOrStdout(), c.ErrOrStderr())
	if err != nil {
		return err
	}
	defer job.Close()
	if err := l.acquire(c); err != nil {
		return withRemedy(l.address, err)
	}
	if l.token == 0 {
		return nil // the run is not due
	}
	variables := []string{"HEARSAY_LOCK=" + l.name, "HEARSAY_TOKEN=" + strconv.FormatUint(l.token, 10)}
	result, err := job.Run(c.Context(), variables, l.renew)
	if err != nil { // the lock runs out instead, because a process may still be ending
		return cli.WithCode(exitLockLost, err.Error())
	}
	hasSucceeded := result.Outcome == supervisor.Exited && result.Code == exitDone
	if l.every > 0 && hasSucceeded {
		l.record(c)
	}
	l.release()
	switch {
	case result.Outcome == supervisor.Lost:
		return cli.WithCode(exitLockLost, "ended the program, because "+result.Reason)
	case result.Outcome == supervisor.NotStarted:
		return cli.WithCode(exitNotExecutable, result.Reason+": check the program's format, and the #! line of a script")
	case result.Outcome == supervisor.Canceled:
		return errors.New("interrupted before the program has started")
	case result.Code != exitDone:
		return errors.Join(errLogged, cli.WithCode(result.Code, ""))
	}
	return nil
}

// checkProgram reports a mistake now, rather than at a failover.
func checkProgram(name string) error {
	switch _, err := exec.LookPath(name); {
	case err == nil:
		return nil
	case errors.Is(err, exec.ErrNotFound), errors.Is(err, exec.ErrDot), errors.Is(err, fs.ErrNotExist):
		return cli.WithCode(exitNoProgram, fmt.Sprintf("the program %q was not found: give its path, or sh -c 'COMMANDS' for a shell", name))
	default:
		return cli.WithCode(exitNotExecutable, fmt.Sprintf("the program %q cannot be run: %v: give an executable file", name, errors.Unwrap(err)))
	}
}

// acquire waits for the token. With -every, it stays 0 if the run is not due.
func (l *lock) acquire(c *cobra.Command) (err error) {
	ctx := c.Context()
	if l.timeout > 0 { // the agent's own answer comes first, and has the reason
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, l.timeout+lockPatience)
		defer cancel()
	} else if !l.try {
		note := time.AfterFunc(lockNoteDelay, func() {
			c.PrintErrf("hearsay lock: waiting for %s; to see why, run: hearsay quorum status\n", cli.Word(l.name))
		})
		defer note.Stop()
	}
	if options := (admin.LockOptions{Timeout: l.timeout, TTL: l.ttl, Try: l.try}); l.every > 0 {
		err = l.beginRun(ctx, c, options)
	} else {
		l.token, err = l.node.AcquireLock(ctx, l.name, options)
	}
	switch {
	case err != nil && c.Context().Err() != nil:
		return errors.New("interrupted while waiting for the lock")
	case isRefusedWith(err, admin.CodeLockHeld):
		return cli.WithCode(exitLockHeld, err.Error())
	case errors.Is(err, context.DeadlineExceeded) && (l.timeout > 0 || l.try):
		return cli.WithCode(exitNotConverged, err.Error())
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), oserror.Is(err, syscall.ECONNRESET):
		return fmt.Errorf("the agent has ended during the wait for %s, so the program has not run: start the agent, and try again", cli.Word(l.name))
	}
	return err
}

// beginRun says only on a terminal that a run is not due, because cron mails all output.
func (l *lock) beginRun(ctx context.Context, c *cobra.Command, options admin.LockOptions) error {
	run, err := l.node.BeginRun(ctx, l.name, l.every, options)
	if isRefusedWith(err, admin.CodeNotFound) {
		return errors.New("-every needs an agent of 0.7 or later, so the program has not run: upgrade the agent, and restart it")
	}
	if err == nil && !run.IsDue && cli.IsTerminal(c.ErrOrStderr()) {
		c.PrintErrf("hearsay lock: skipped, because the run of %s has succeeded; to run the program anyway, omit -every\n",
			run.LastRun.Local().Format(time.DateTime))
	}
	l.token = run.Token
	return err
}

// record leaves the exit code to the program, whose work is done.
func (l *lock) record(c *cobra.Command) {
	if c.Context().Err() != nil {
		return // a signal may have made the program stop early, whatever it has returned
	}
	ctx, cancel := context.WithTimeout(context.Background(), recordTimeout)
	defer cancel()
	if err := l.node.RecordRun(ctx, l.name, l.token); err != nil {
		c.PrintErrf("hearsay lock: the program has succeeded, but that was not recorded, so another host may repeat it: %v\n", err)
	}
}

// renew implements supervisor.Renew. Only a certain loss is an error: otherwise the program has the rest of its lease.
func (l *lock) renew(ctx context.Context) (supervisor.Lease, error) {
	renew, isStopping := l.node.RenewLock, l.stopReason != ""
	if isStopping {
		renew = l.node.RenewStoppingLock
	}
	valid, margin, err := renew(ctx, l.name, l.token)
	switch {
	case isRefusedWith(err, admin.CodeLockLost) && !isStopping:
		l.stopReason = err.Error()
		return supervisor.Lease{Stop: l.stopReason}, nil
	case isRefusedWith(err, admin.CodeLockLost):
		return supervisor.Lease{}, err
	case oserror.Is(err, syscall.ECONNREFUSED), errors.Is(err, fs.ErrNotExist):
		return supervisor.Lease{}, errors.New("the agent has ended")
	case err != nil:
		time.Sleep(renewalPause)
		return supervisor.Lease{}, nil
	}
	return supervisor.Lease{Valid: valid, Margin: margin, Stop: l.stopReason}, nil
}

func (l *lock) release() {
	ctx, cancel := context.WithTimeout(context.Background(), lockPatience)
	defer cancel()
	_ = l.node.ReleaseLock(ctx, l.name, l.token) // otherwise the lock runs out
}
