//go:build unix

package supervisor

import (
	"errors"
	"io/fs"
	"os"
	"os/signal"
	"syscall"

	"github.com/hearsay-gossip/hearsay/internal/agent/proc"
)

// The supervisor's ends of the pipes.
const (
	ordersDescriptor  = 3
	reportsDescriptor = 4
)

// Main is the supervisor's process.
func Main(program []string) error {
	orders, reports := os.NewFile(ordersDescriptor, "orders"), os.NewFile(reportsDescriptor, "reports")
	if info, err := reports.Stat(); err != nil || info.Mode().Type() != fs.ModeNamedPipe || len(program) == 0 {
		return errors.New(`only "hearsay lock" starts this command`)
	}
	syscall.CloseOnExec(ordersDescriptor)
	syscall.CloseOnExec(reportsDescriptor)
	catchSignals() // and drop them: a service manager sends its signal to the command too
	if err := proc.AdoptOrphans(); err != nil {
		return err
	}
	w := watch{processes: &tree{program: program}, orders: receive[order](orders), report: func(r report) { send(reports, r) }, now: readClocks}
	w.run()
	return nil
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
