//go:build unix

package supervisor

import (
	"errors"
	"io/fs"
	"os"
	"os/signal"
	"strconv"
	"syscall"

	"github.com/hearsay-gossip/hearsay/internal/agent/proc"
)

var errNoCommand = errors.New(`only "hearsay lock" starts this command`)

// Main is the supervisor's process. The arguments are the descriptors for orders and for reports, and then the program.
func Main(arguments []string) error {
	if len(arguments) < 3 {
		return errNoCommand
	}
	orders, reports, program := inheritedPipe(arguments[0]), inheritedPipe(arguments[1]), arguments[2:]
	if orders == nil || reports == nil {
		return errNoCommand
	}
	catchSignals() // and drop them: a service manager sends its signal to the command too
	if err := proc.AdoptOrphans(); err != nil {
		return err
	}
	w := watch{processes: &tree{program: program}, orders: receive[order](orders), report: func(r report) { send(reports, r) }, now: readClocks}
	own := make(chan os.Signal, 1)
	signal.Notify(own, syscall.SIGTERM)
	w.sigterm = sigterm{own: own, isUnit: os.Getenv("SYSTEMD_EXEC_PID") == strconv.Itoa(os.Getppid())}
	w.run()
	return nil
}

// inheritedPipe returns the pipe with a descriptor, or nil. The program does not inherit it.
func inheritedPipe(number string) *os.File {
	descriptor, err := strconv.Atoi(number)
	if err != nil {
		return nil
	}
	pipe := os.NewFile(uintptr(descriptor), "pipe")
	info, err := pipe.Stat()
	if err != nil || info.Mode().Type() != fs.ModeNamedPipe {
		return nil
	}
	syscall.CloseOnExec(descriptor)
	return pipe
}

// catchSignals returns the signals that are meant for the program. One that is ignored, as under nohup, stays so for the program.
func catchSignals() chan os.Signal {
	all := []os.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGWINCH, syscall.SIGTSTP}
	caught := make(chan os.Signal, len(all))
	for _, s := range all {
		if !signal.Ignored(s) {
			signal.Notify(caught, s)
		}
	}
	return caught
}
