package subscribers

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/operate/topics"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/topic"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

var errProgram = errors.New("exit code 1")

// rig has a set whose programs run until the test ends them. It is also the node of the set.
type rig struct {
	*hearsay.Node
	t       *testing.T
	set     *Set
	started chan string
	results chan error
	report  atomic.Pointer[hearsay.Report]
	// isRefusing makes subscriptions fail.
	isRefusing atomic.Bool
}

// inRig begins after the first notice of the program p.
func inRig(t *testing.T, test func(*rig)) {
	testenv.Virtual(t, func(t *testing.T) {
		r := &rig{t: t, started: make(chan string, 8), results: make(chan error)}
		var err error
		r.Node, err = hearsay.Start(t.Context(), hearsay.Config{
			NodeID: "a", Cluster: "test", Seed: testnode.Seed(t), Transport: udp.Config{Conn: testnode.Socket(t), Insecure: true},
		})
		r.must(err)
		defer r.Close()
		r.set = NewSet(r, r.run)
		t.Cleanup(func() { r.set.Stop(t.Context()) })
		r.replace("p", "")
		r.finish("p missed", nil)
		test(r)
	})
}

func (r *rig) Observer() bool { return r.isRefusing.Load() }

func (r *rig) Report(name string, report hearsay.Report) {
	if name == library {
		r.report.Store(&report)
	}
}

func (r *rig) run(ctx context.Context, p program.Program, job program.Job) (program.Result, error) {
	r.started <- strings.TrimSpace(fmt.Sprintf("%v %s %.8s", p, job.Variables["EVENT"], job.Input))
	select {
	case err := <-r.results:
		return program.Result{}, err
	case <-ctx.Done():
		return program.Result{}, ctx.Err()
	}
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) replace(program, onMissed string) {
	s, err := New(settings.Subscriber{Topic: "t", Program: program, OnMissed: onMissed}, topics.Plain("t"), "")
	r.must(err)
	r.set.Replace([]Subscriber{s})
	synctest.Wait()
}

func (r *rig) publish(payloads ...string) {
	publisher, err := topic.Bytes("t").Publisher(r.Node)
	r.must(err)
	for _, payload := range payloads {
		r.must(publisher.Publish(new([]byte(payload))))
	}
	synctest.Wait()
}

// expect checks the runs that have begun since its last call.
func (r *rig) expect(want string) {
	r.t.Helper()
	var got []string
	for synctest.Wait(); len(r.started) > 0; {
		got = append(got, <-r.started)
	}
	if strings.Join(got, ", ") != want {
		r.t.Fatalf("the runs are %q, want %q", got, want)
	}
}

func (r *rig) finish(run string, result error) {
	r.t.Helper()
	r.expect(run)
	r.results <- result
	synctest.Wait()
}

func (r *rig) expectFindings(want int) {
	r.t.Helper()
	if got := r.report.Load().Findings; len(got) != want {
		r.t.Errorf("the findings are %v, want %d", got, want)
	}
}

func TestFailedRunIsFollowedByANotice(t *testing.T) {
	inRig(t, func(r *rig) {
		r.publish("1", "2", "3")
		r.finish("p message 1", nil)
		r.finish("p message 2", errProgram)
		for _, pause := range []time.Duration{firstPause, 2 * firstPause} {
			r.finish("p missed", errProgram)
			time.Sleep(pause - time.Nanosecond)
			r.expect("")
			time.Sleep(time.Nanosecond)
		}
		r.expectFindings(2)
		r.finish("p missed", nil)
		r.expectFindings(1)
		r.finish("p message 3", nil)
		r.expectFindings(0)
		if got := r.report.Load().Counters; got["runs"] != 7 || got["failures"] != 3 {
			r.t.Errorf("the counters are %v", got)
		}
	})
}

func TestSlowProgramGetsANotice(t *testing.T) {
	inRig(t, func(r *rig) {
		r.publish("1")
		for range 200 {
			r.publish(strings.Repeat("x", topic.MaxBytes))
		}
		r.finish("p message 1", nil)
		r.finish("p missed", nil)
		r.expect("p message xxxxxxxx")
	})
}

func TestReloadKeepsTheQueueOrGivesANotice(t *testing.T) {
	inRig(t, func(r *rig) {
		r.publish("1", "2", "3")
		r.replace("p", "")
		r.finish("p message 1", nil)
		r.replace("never", "")
		r.replace("q", "resync")
		r.publish("4")
		r.finish("p message 2", nil)
		r.finish("resync missed", nil)
		r.finish("q message 4", nil)
		r.expect("")
	})
}

func TestFailedSubscriptionIsRepeated(t *testing.T) {
	inRig(t, func(r *rig) {
		r.isRefusing.Store(true)
		r.replace("q", "")
		r.expectFindings(1)
		r.isRefusing.Store(false)
		time.Sleep(firstPause)
		r.finish("q missed", nil)
		r.expectFindings(0)
	})
}

func TestStopWaitsForTheRunUntilItsLimit(t *testing.T) {
	inRig(t, func(r *rig) {
		r.publish("1", "2")
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Second)
		defer cancel()
		if r.set.Stop(ctx); ctx.Err() == nil {
			r.t.Error("Stop has not waited")
		}
		r.expect("p message 1")
	})
}
