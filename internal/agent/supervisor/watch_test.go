package supervisor

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// scene plays the command, the clocks, and processes that only SIGKILL ends.
type scene struct {
	orders   chan order
	exited   chan int
	sigterms chan os.Signal
	began    time.Time
	// wallAhead grows during a suspension.
	wallAhead atomic.Int64
	events    []string
	isKilled  bool
}

func (s *scene) note(event string) {
	s.events = append(s.events, fmt.Sprint(event, " ", time.Since(s.began)))
}
func (s *scene) forward(int) { s.note("signal") }
func (s *scene) terminate()  { s.note("term") }

func (s *scene) start([]string) (int, <-chan int, error) {
	s.note("start")
	return 1, s.exited, nil
}

func (s *scene) kill() {
	if !s.isKilled {
		s.isKilled = true
		s.note("kill")
		close(s.exited)
	}
}

func (s *scene) now() instant {
	return instant{time.Since(s.began), time.Since(s.began) + time.Duration(s.wallAhead.Load())}
}

// answer answers the open question after a delay.
func (s *scene) answer(delay, valid time.Duration) {
	time.Sleep(delay)
	s.orders <- order{Lease: &Lease{Valid: valid, Margin: 750 * time.Millisecond}}
	synctest.Wait()
}

// stop answers like an agent that leaves.
func (s *scene) stop(delay, valid time.Duration) {
	time.Sleep(delay)
	s.orders <- order{Lease: &Lease{Valid: valid, Margin: 750 * time.Millisecond, Stop: "draining"}}
	synctest.Wait()
}

func (s *scene) termCommand() {
	s.orders <- order{Signal: int(syscall.SIGTERM)}
	synctest.Wait()
}

func (s *scene) termSupervisor() { s.sigterms <- syscall.SIGTERM }

func TestSignalsComeBeforeTheLeaseEnds(t *testing.T) {
	const lease, ms = 4 * time.Second, time.Millisecond
	for _, c := range []struct {
		name    string
		play    func(*scene)
		events  string
		outcome Outcome
	}{
		{"silence", func(*scene) {}, "term 3.25s, kill 3.75s", Lost},
		{"late answer", func(s *scene) { s.answer(3000*ms, lease) }, "term 3.25s, kill 3.75s", Lost},
		{"failed renewal", func(s *scene) { s.answer(1000*ms, 0) }, "term 3.25s, kill 3.75s", Lost},
		{"election", func(s *scene) { s.answer(3000*ms, lease); s.answer(100*ms, lease) }, "term 6.25s, kill 6.75s", Lost},
		{"renewal after SIGTERM", func(s *scene) { s.answer(3500*ms, 2*lease) }, "term 3.25s, kill 3.75s", Lost},
		{"loss", func(s *scene) { s.orders <- order{Lost: "drained"} }, "term 0s, kill 3.75s", Lost},
		{"planned stop", func(s *scene) { s.stop(0, 0); s.stop(3000*ms, lease); s.stop(100*ms, lease) }, "term 0s, kill 6.75s", Lost},
		{"planned stop of a long lease", func(s *scene) { s.answer(0, time.Hour); s.stop(0, lease) }, "term 0s, kill 3.75s", Lost},
		{"SIGTERM for the command", func(s *scene) { s.termCommand() }, "signal 100ms, term 3.25s, kill 3.75s", Lost},
		{"SIGTERM for all", func(s *scene) { s.termCommand(); s.termSupervisor() }, "term 3.25s, kill 3.75s", Lost},
		{"SIGTERM for all, supervisor first", func(s *scene) { s.termSupervisor(); s.termCommand() }, "term 3.25s, kill 3.75s", Lost},
		{"SIGTERM of killall", func(s *scene) { s.answer(0, 2*lease); s.termCommand(); s.termSupervisor() }, "signal 5s, term 7.25s, kill 7.75s", Lost},
		{"end of the command", func(s *scene) { close(s.orders) }, "term 0s, kill 3.75s", Lost},
		{"short suspension", func(s *scene) { s.wallAhead.Add(int64(time.Second)) }, "term 2.25s, kill 2.75s", Lost},
		{"long suspension", func(s *scene) { s.wallAhead.Add(int64(time.Hour)) }, "kill 50ms", Lost},
		{"exit after a suspension", func(s *scene) { s.wallAhead.Add(int64(time.Hour)); s.exited <- 0 }, "kill 0s", Lost},
		{"clock set back", func(s *scene) { s.wallAhead.Add(-int64(time.Hour)) }, "term 3.25s, kill 3.75s", Lost},
		{"exit with descendants", func(s *scene) { s.exited <- 0 }, "term 0s, kill 500ms", Exited},
	} {
		t.Run(c.name, func(t *testing.T) {
			requireScene(t, "start 0s, "+c.events, c.outcome, func(s *scene) {
				s.answer(0, lease)
				c.play(s)
			})
		})
	}
}

func TestProgramDoesNotStartWithinTheMargin(t *testing.T) {
	requireScene(t, "", Canceled, func(s *scene) {
		s.answer(0, 0)
		s.answer(3500*time.Millisecond, 4*time.Second)
		s.orders <- order{Signal: 15}
	})
}

func requireScene(t *testing.T, events string, outcome Outcome, play func(*scene)) {
	testenv.Virtual(t, func(t *testing.T) {
		s := &scene{orders: make(chan order, 1), exited: make(chan int), sigterms: make(chan os.Signal), began: time.Now()}
		w := watch{processes: s, orders: s.orders, report: func(report) {}, now: s.now, sigterm: sigterm{own: s.sigterms}}
		s.orders <- order{}
		go play(s)
		w.run()
		if got := strings.Join(s.events, ", "); got != events || w.result.Outcome != outcome {
			t.Errorf("got %q and %+v, want %q", got, w.result, events)
		}
	})
}
