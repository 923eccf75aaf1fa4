//go:build linux

package serftrial

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/serftrial/control"
)

// Hung is the time after which a command or a wait counts as hung.
const Hung = 2 * time.Minute

// Process is one run of the program member. Only one goroutine at a time may call its methods.
type Process struct {
	Name, Address string
	Mode          Mode
	// These times are in nanoseconds since 1970, and 0 until they have come. Started is the call of
	// serf.Create, and Joined the return of Join. Stopped is the call of Leave, or the instant
	// before the kill.
	Started, Joined, Stopped int64
	// HasLeft tells a graceful leave from a kill.
	HasLeft bool

	child   *process.Process
	answers chan control.Report // closed when the process has ended

	mu      sync.Mutex
	reports []control.Report
}

// start returns when serf runs in a new process. The kernel kills that process if this one ends.
func (p *Process) start(program, key string) error {
	cmd := exec.Command(program, p.Name, p.Address, key)
	// With one thread for Go code, hundreds of processes do not spin in search of work.
	cmd.Env = append(os.Environ(), "HEARSAY_MEMBERLIST="+string(p.Mode), "GOMAXPROCS=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var err error
	if p.child, err = process.StartPiped(cmd); err != nil {
		return err
	}
	p.answers = make(chan control.Report, 1)
	go p.read()
	answer, err := p.await("start")
	p.Started = answer.Began
	if err != nil {
		p.end()
	}
	return err
}

func (p *Process) read() {
	defer close(p.answers)
	for lines := json.NewDecoder(p.child.Output); ; {
		var report control.Report
		if lines.Decode(&report) != nil {
			p.child.Kill()
			return
		}
		if report.Kind == control.Done {
			p.answers <- report
			continue
		}
		p.mu.Lock()
		p.reports = append(p.reports, report)
		p.mu.Unlock()
	}
}

// Do runs a command, and returns its answer. All earlier reports have arrived by then.
func (p *Process) Do(verb control.Verb, argument string) (control.Report, error) {
	// If the write fails, the process has ended, and await says why.
	json.NewEncoder(p.child.Input).Encode(control.Command{Verb: verb, Argument: argument})
	return p.await(verb)
}

func (p *Process) await(verb control.Verb) (control.Report, error) {
	select {
	case answer, ok := <-p.answers:
		if !ok {
			return answer, fmt.Errorf("%v: %s: the process has ended with %v\n%s", p, verb, p.child.Wait(), p.child.Log())
		}
		if answer.Error != "" {
			return answer, fmt.Errorf("%v: %s: %s", p, verb, answer.Error)
		}
		return answer, nil
	case <-time.After(Hung):
		p.Signal(syscall.SIGQUIT)
		for range p.answers {
		}
		return control.Report{}, fmt.Errorf("%v: %s: no answer in %v\n%s", p, verb, Hung, p.child.Log())
	}
}

// join joins the cluster of a seed, and returns the time that this took.
func (p *Process) join(seed *Process) (time.Duration, error) {
	answer, err := p.Do(control.Join, seed.Address)
	p.Joined = answer.At
	return time.Duration(answer.At - answer.Began), err
}

// Reports returns the reports that have arrived, without the answers to commands. The caller must
// not change them.
func (p *Process) Reports() []control.Report {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.reports
}

// Kill collects the last reports, and ends the process with SIGKILL.
func (p *Process) Kill() error {
	_, err := p.Do(control.Flush, "")
	p.Stopped = time.Now().UnixNano()
	p.end()
	return err
}

// Leave lets serf leave gracefully and shut down, and ends the process.
func (p *Process) Leave() error {
	answer, err := p.Do(control.Leave, "")
	p.Stopped, p.HasLeft = answer.Began, true
	p.end()
	return err
}

func (p *Process) end() {
	p.Signal(syscall.SIGKILL)
	for range p.answers {
	}
}

// Signal sends a signal, unless the process has ended.
func (p *Process) Signal(signal syscall.Signal) { p.child.Signal(signal) }

// PID returns the ID of the process.
func (p *Process) PID() int { return p.child.PID() }

// String returns the name and the mode.
func (p *Process) String() string { return fmt.Sprintf("%s (%s)", p.Name, p.Mode) }
