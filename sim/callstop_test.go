package sim_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

var (
	outer = hearsay.NewMethod[wire.BytesValue, wire.BytesValue]("test/outer")
	inner = hearsay.NewMethod[wire.BytesValue, wire.BytesValue]("test/inner")
)

// steadyCalls is a cluster in which each member calls the others all the time. Some handlers make a call themselves.
type steadyCalls struct {
	*sim.Cluster
	t      *testing.T
	random *rand.Rand
	// runs counts the handlers of each call.
	runs             map[string]int
	started, handled int
	refused          int
}

func (s *steadyCalls) main(n *sim.Node) error {
	for range 3 {
		n.Go(func() {
			for sleep(n, time.Duration(s.random.IntN(60))*time.Millisecond) != nil && n.Err() == nil {
				s.call(context.Background(), n, outer)
			}
		})
	}
	handle := func(isOuter bool) func(context.Context, *wire.BytesValue) (*wire.BytesValue, error) {
		return func(ctx context.Context, request *wire.BytesValue) (*wire.BytesValue, error) {
			s.runs[string(request.Value[:idBytes])]++
			_ = sleep(n, []time.Duration{0, 0, 30 * time.Millisecond, 300 * time.Millisecond}[s.random.IntN(4)])
			if isOuter && s.random.IntN(4) == 0 {
				if err := s.call(ctx, n, inner); errors.Is(err, hearsay.ErrClosed) {
					s.t.Errorf("%s has refused the call of a handler: %v", n.ID(), err)
				}
			}
			return request, nil
		}
	}
	return errors.Join(outer.Handle(n, handle(true)), inner.Handle(n, handle(false)))
}

const members, idBytes = 5, 8

// call calls a random member, and checks that the result is certain and true.
func (s *steadyCalls) call(ctx context.Context, n *sim.Node, method hearsay.Method[wire.BytesValue, wire.BytesValue]) error {
	s.started++
	id, to := fmt.Sprintf("%0*d", idBytes, s.started), fmt.Sprint("n", s.random.IntN(members))
	request := &wire.BytesValue{Value: append([]byte(id), make([]byte, []int{0, 0, 0, 0, 0, 0, 0, 9000}[s.random.IntN(8)])...)}
	if to == n.ID() && method.Name() == outer.Name() {
		return nil
	}
	_, err := method.Call(ctx, n, to, request)
	switch {
	case err == nil && s.runs[id] == 1:
		s.handled++
	case errors.Is(err, hearsay.ErrNotCalled) && s.runs[id] == 0:
		s.refused++
	default:
		s.t.Errorf("at %v, a call of %s has run %d times, and ends with: %v", n.Now(), n.ID(), s.runs[id], err)
	}
	return err
}

func testRollingRestarts(t *testing.T, restarts int) {
	for name, link := range map[string]sim.Link{
		"near":  {Latency: time.Millisecond, Spread: time.Millisecond},
		"far":   {Latency: 60 * time.Millisecond, Spread: 5 * time.Millisecond},
		"lossy": {Latency: time.Millisecond, Spread: time.Millisecond, Loss: 0.02},
	} {
		t.Run(name, func(t *testing.T) {
			s := &steadyCalls{t: t, random: rand.New(rand.NewPCG(testenv.Seed(1), 0)), runs: map[string]int{}}
			var err error
			if s.Cluster, err = sim.New(sim.Options{Nodes: members, Seed: testenv.Seed(1), Link: link, Main: s.main}); err != nil {
				t.Fatal(err)
			}
			for i := 0; i < restarts && err == nil; i++ {
				n := s.Nodes()[i%len(s.Nodes())]
				err = errors.Join(s.Until(func() bool { return s.Agreed() }, time.Minute), s.Run(time.Duration(s.random.IntN(500))*time.Millisecond))
				n.Leave()
				err = errors.Join(err, s.Until(func() bool { return !n.Running() }, 5*time.Second))
				n.Start()
			}
			if t.Logf("%d calls were handled, and %d refused", s.handled, s.refused); err != nil || s.handled < 20*restarts || s.refused < restarts {
				t.Errorf("too few calls, or: %v", err)
			}
		})
	}
}

func TestRollingRestartsLeaveNoCallInDoubt(t *testing.T) {
	testenv.Slow(t)
	testRollingRestarts(t, 10)
}

func TestHundredRollingRestartsLeaveNoCallInDoubt(t *testing.T) {
	testenv.Long(t)
	testRollingRestarts(t, 100*members)
}

// leaveWithFarCaller lets a member leave that measures short round trips to nearly all members. The one that is far away
// calls it at some times after the beginning of the leave. The result has the errors of these calls.
func leaveWithFarCaller(t *testing.T, times ...time.Duration) (errs []error) {
	const leaveAt = 20 * time.Second
	response := &wire.BytesValue{Value: make([]byte, 250_000)}
	c := start(t, sim.Options{Nodes: 12, Seed: testenv.Seed(1), Converged: true, Main: func(n *sim.Node) error {
		return inner.Handle(n, func(context.Context, *wire.BytesValue) (*wire.BytesValue, error) { return response, nil })
	}})
	far, leaver := c.Nodes()[0], c.Nodes()[1]
	for _, n := range c.Nodes()[1:] {
		c.SetLink(far, n, sim.Link{Latency: 150 * time.Millisecond})
		c.SetLink(n, far, sim.Link{Latency: 150 * time.Millisecond})
	}
	for _, at := range times {
		c.At(leaveAt+at, func() {
			far.Go(func() {
				_, err := inner.Call(context.Background(), far, leaver.ID(), nil)
				errs = append(errs, err)
			})
		})
	}
	c.At(leaveAt, leaver.Leave)
	if err := c.Run(2 * leaveAt); err != nil || len(errs) != len(times) || leaver.Running() {
		t.Fatalf("%d calls have returned: %v", len(errs), err)
	}
	return errs
}

func TestLeaveWaitsForAFarCallerOfLargeResponses(t *testing.T) {
	if err := errors.Join(leaveWithFarCaller(t, slices.Repeat([]time.Duration{-200 * time.Millisecond}, 6)...)...); err != nil {
		t.Error(err)
	}
}

// The call begins just before its caller learns of the leave.
func TestLeaveRefusesACallThatIsOnItsWay(t *testing.T) {
	if err := leaveWithFarCaller(t, 140*time.Millisecond)[0]; !errors.Is(err, hearsay.ErrNotCalled) {
		t.Errorf("got %v, want ErrNotCalled", err)
	}
}
