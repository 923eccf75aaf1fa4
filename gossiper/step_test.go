package gossiper_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang/mock/gomock"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// This order is the contract of membership.Coordinator with its driver. No other test depends on it.
func TestStepPollsHandlesTicksSendsAndPublishesInOrder(t *testing.T) {
	const now = membership.Instant(42)
	r := newRig(t, nil)
	in := transport.Inbound{
		Source: peerA, Network: "quic", Identity: "a", Version: 7, Envelope: &hearsayv1.Envelope{Sender: 1},
	}
	out := membership.Outbound{
		Target: peerB, Network: "udp", ExpectedID: "b", Version: 9, Envelope: &hearsayv1.Envelope{Sender: 2},
	}
	event := membership.SeedUnresponsive{Address: peerB}
	old, changed := r.view, &membership.View{Version: 2}
	gomock.InOrder(
		r.polls([]transport.Inbound{in}),
		r.coordinator.EXPECT().Handle(now, membership.Inbound{
			Source: in.Source, Network: in.Network, Identity: in.Identity, Version: in.Version, Envelope: in.Envelope,
		}),
		r.coordinator.EXPECT().Tick(now, wall).DoAndReturn(
			func(membership.Instant, any) membership.Instant { r.view = changed; return 99 }),
		r.coordinator.EXPECT().Outbound().Return([]membership.Outbound{out}),
		r.transport.EXPECT().Send(transport.Outbound{
			Target: out.Target, Network: out.Network, ExpectedID: out.ExpectedID, Version: out.Version, Envelope: out.Envelope,
		}).DoAndReturn(func(transport.Outbound) error {
			if r.View() != old {
				t.Error("the view changes before the envelopes are sent")
			}
			return nil
		}),
		r.coordinator.EXPECT().Forgotten().Return([]netip.AddrPort{peerA}),
		r.transport.EXPECT().Forget(peerA),
		r.coordinator.EXPECT().Events().Return([]membership.Event{event}),
	)
	if err := r.Step(now); err != nil {
		t.Error(err)
	}
	if !slices.Equal(r.published, []membership.Event{event}) {
		t.Errorf("published %v, want %v", r.published, event)
	}
	if r.viewAtPublish != changed {
		t.Error("the events are published before the new view is stored")
	}
	if got := r.Deadline(); got != 99 {
		t.Errorf("Deadline is %d, want the result of Tick, 99", got)
	}
	want := gossiper.Stats{Steps: 1, Handled: 1, Sent: 1, Published: 1}
	if got := r.Stats(); got != want {
		t.Errorf("stats are %+v, want %+v", got, want)
	}
}

// The coordinator converts its deadlines into times for events, so both clocks must show the same moment.
func TestSlowStepTicksWithTheWallClockOfItsStart(t *testing.T) {
	clock := wall
	r := newRig(t, func(cfg *gossiper.Config) { cfg.WallClock = func() time.Time { return clock } })
	r.polls([]transport.Inbound{{Source: peerA, Envelope: &hearsayv1.Envelope{}}})
	r.coordinator.EXPECT().Handle(gomock.Any(), gomock.Any()).Do(func(membership.Instant, membership.Inbound) { clock = clock.Add(time.Second) })
	r.ticks(1, nil, nil) // expects wall
	if err := r.Step(1); err != nil {
		t.Error(err)
	}
}

func TestEmptyPollIsNoError(t *testing.T) {
	r := newRig(t, nil)
	for now := range membership.Instant(3) {
		r.polls()
		r.ticks(now, nil, nil)
		if err := r.Step(now); err != nil {
			t.Error(err)
		}
	}
	if r.publishCalls != 3 || len(r.published) != 0 {
		t.Errorf("Publish was called %d times with %d events, want once in each of 3 steps without events",
			r.publishCalls, len(r.published))
	}
}

func TestStepPollsUntilBatchIsNotFull(t *testing.T) {
	r := newRig(t, nil)
	var arrived []transport.Inbound
	var want, handled []uint64
	for sender := range uint64(2*pollBatch + 1) {
		arrived = append(arrived, transport.Inbound{Source: peerA, Envelope: &hearsayv1.Envelope{Sender: sender}})
		want = append(want, sender)
	}
	r.coordinator.EXPECT().Handle(gomock.Any(), gomock.Any()).Do(func(_ membership.Instant, in membership.Inbound) {
		handled = append(handled, in.Envelope.Sender)
	}).Times(len(want))
	// The third batch is not full, so the third poll is the last.
	r.polls(slices.Collect(slices.Chunk(arrived, pollBatch))...).Times(3)
	r.ticks(1, nil, nil)
	if err := r.Step(1); err != nil {
		t.Error(err)
	}
	if !slices.Equal(handled, want) {
		t.Errorf("handled %v, want %v", handled, want)
	}
}

func TestStepEndsDuringAFlood(t *testing.T) {
	const most = 16_384
	r := newRig(t, nil)
	batch := slices.Repeat([]transport.Inbound{{Source: peerA, Envelope: &hearsayv1.Envelope{}}}, pollBatch)
	r.transport.EXPECT().Poll(gomock.Any()).DoAndReturn(func(dst []transport.Inbound) (int, error) {
		return copy(dst, batch), nil
	}).Times(most / pollBatch)
	r.coordinator.EXPECT().Handle(membership.Instant(1), gomock.Any()).Times(most)
	r.ticks(1, nil, nil)
	if err := r.Step(1); err != nil {
		t.Error(err)
	}
	if got := r.Stats(); got.Overruns != 1 || got.Handled != most {
		t.Errorf("stats are %+v; want 1 overrun and %d handled", got, most)
	}
}

func TestStepContinuesAfterFailedSend(t *testing.T) {
	for _, sentinel := range []error{
		transport.ErrQueueFull, transport.ErrTooLarge, transport.ErrInvalidTarget, transport.ErrNotAllowed,
		transport.ErrVersion, transport.ErrBackoff, transport.ErrClosed,
	} {
		t.Run(sentinel.Error(), func(t *testing.T) {
			r := newRig(t, nil)
			r.transport.EXPECT().Info().MaxTimes(1)
			failure := &transport.SendError{Target: peerA, Err: sentinel}
			event := membership.SeedUnresponsive{Address: peerB}
			r.polls()
			r.ticks(1, []membership.Outbound{{Target: peerA}, {Target: peerB}}, []membership.Event{event})
			gomock.InOrder(
				r.transport.EXPECT().Send(transport.Outbound{Target: peerA}).Return(failure),
				r.transport.EXPECT().Send(transport.Outbound{Target: peerB}),
			)
			err := r.Step(1)
			if want := []membership.Event{gossiper.SendFailed{Target: peerA, Err: failure}, event}; !slices.Equal(r.published, want) {
				t.Errorf("published %v, want %v", r.published, want)
			}
			if !errors.Is(err, sentinel) {
				t.Errorf("Step returns %v, want %v", err, sentinel)
			}
			if e, ok := errors.AsType[*transport.SendError](err); !ok || e.Target != peerA {
				t.Errorf("Step returns %v, which does not name the target", err)
			}
			want := gossiper.Stats{Steps: 1, Sent: 1, SendsFailed: 1, Published: 2}
			if got := r.Stats(); got != want {
				t.Errorf("stats are %+v, want %+v", got, want)
			}
		})
	}
}

// The notice comes before anything that arrives in the next step.
func TestCoordinatorReceivesFailedSendOnceInNextStep(t *testing.T) {
	for sendErr, notice := range map[error]membership.Notice{
		transport.ErrBackoff:   membership.NoticeBackoff,
		transport.ErrQueueFull: membership.NoticeExpired,
	} {
		t.Run(sendErr.Error(), func(t *testing.T) { testFailedSendNotice(t, sendErr, notice) })
	}
}

// An answer that was not sent says nothing about the probes to the same member.
func TestFailedAnswerVoidsNoProbe(t *testing.T) {
	r := newRig(t, nil)
	r.polls()
	r.ticks(1, []membership.Outbound{{Target: peerA, Class: transport.ClassAnswer}}, nil)
	r.transport.EXPECT().Send(gomock.Any()).Return(&transport.SendError{Target: peerA, Err: transport.ErrQueueFull})
	_ = r.Step(1)
	r.polls()
	r.ticks(2, nil, nil) // without a call of Handle
	if err := r.Step(2); err != nil {
		t.Error(err)
	}
}

// Calls are repeated. Even one with a probe, a greeting, is no probe of the failure detector.
func TestFailedCallVoidsNoProbe(t *testing.T) {
	for cause, isReported := range map[error]bool{transport.ErrQueueFull: false, transport.ErrBackoff: true, transport.ErrNotAllowed: true} {
		r := newRig(t, nil)
		r.polls()
		r.ticks(1, []membership.Outbound{{Target: peerA, Class: transport.ClassCall}}, nil)
		r.transport.EXPECT().Send(gomock.Any()).Return(&transport.SendError{Target: peerA, Err: cause})
		if err := r.Step(1); (err != nil) != isReported || r.Stats().SendsFailed != 1 {
			t.Errorf("%v: Step returns %v", cause, err)
		}
		r.polls()
		r.ticks(2, nil, nil) // without a call of Handle
		if err := r.Step(2); err != nil {
			t.Error(err)
		}
	}
}

func testFailedSendNotice(t *testing.T, sendErr error, notice membership.Notice) {
	r := newRig(t, nil)
	r.polls()
	r.ticks(1, []membership.Outbound{{Target: peerA, Network: "udp"}, {Target: peerB}}, nil)
	r.transport.EXPECT().Send(gomock.Any()).Return(&transport.SendError{Target: peerA, Err: sendErr})
	r.transport.EXPECT().Send(gomock.Any())
	_ = r.Step(1)
	gomock.InOrder(
		r.coordinator.EXPECT().Handle(membership.Instant(2), membership.Inbound{
			Source: peerA, Network: "udp", Notice: notice,
		}),
		r.polls(),
	)
	r.ticks(2, nil, nil)
	_ = r.Step(2)
	r.polls()
	r.ticks(3, nil, nil)
	if err := r.Step(3); err != nil {
		t.Error(err)
	}
}

func TestStepReturnsAllErrorsOnce(t *testing.T) {
	r := newRig(t, nil)
	pollFailed := errors.New("poll failed")
	r.transport.EXPECT().Poll(gomock.Any()).DoAndReturn(func(dst []transport.Inbound) (int, error) {
		dst[0] = transport.Inbound{Source: peerA, Envelope: &hearsayv1.Envelope{}}
		return 1, pollFailed
	})
	// The item that came with the error is handled, and the step continues.
	r.coordinator.EXPECT().Handle(membership.Instant(1), gomock.Any())
	r.ticks(1, []membership.Outbound{{Target: peerA}, {Target: peerB}}, nil)
	r.transport.EXPECT().Send(gomock.Any()).Return(transport.ErrQueueFull)
	r.transport.EXPECT().Send(gomock.Any()).Return(transport.ErrNotAllowed)
	err := r.Step(1)
	if errors.Is(err, gossiper.ErrTransportClosed) {
		t.Errorf("Step returns %v for a transport that is open", err)
	}
	if len(r.published) != 2 {
		t.Errorf("published %v, want 2 failed sends", r.published)
	}
	for _, want := range []error{pollFailed, transport.ErrQueueFull, transport.ErrNotAllowed} {
		if !errors.Is(err, want) {
			t.Errorf("Step returns %v, which does not wrap %v", err, want)
		}
	}
	r.coordinator.EXPECT().Handle(membership.Instant(2), gomock.Any()).Times(2)
	r.polls()
	r.ticks(2, nil, nil)
	if err := r.Step(2); err != nil {
		t.Errorf("the next step returns %v again", err)
	}
	if got := r.Stats().PollsFailed; got != 1 {
		t.Errorf("%d polls failed, want 1", got)
	}
}

func TestNoticeIsPublishedAndReachesCoordinator(t *testing.T) {
	tests := map[transport.Notice]membership.Notice{
		transport.NoticeUnreachable:   membership.NoticeUnreachable,
		transport.NoticeWrongIdentity: membership.NoticeWrongIdentity,
		transport.NoticeRefused:       membership.NoticeRefused,
		transport.NoticeExpired:       membership.NoticeExpired,
		// An unknown notice is published and does not reach the coordinator.
		transport.Notice(200): membership.NoticeNone,
	}
	for notice, want := range tests {
		t.Run(notice.String(), func(t *testing.T) {
			r := newRig(t, nil)
			r.polls([]transport.Inbound{{Source: peerA, Network: "udp", Identity: "stranger", Notice: notice}})
			if want != membership.NoticeNone {
				r.coordinator.EXPECT().Handle(membership.Instant(1), membership.Inbound{
					Source: peerA, Network: "udp", Identity: "stranger", Notice: want,
				})
			}
			r.ticks(1, nil, nil)
			if err := r.Step(1); err != nil {
				t.Errorf("Step returns %v for a notice, want nil", err)
			}
			if len(r.published) != 1 {
				t.Fatalf("published %v, want one event", r.published)
			}
			failed, _ := r.published[0].(gossiper.SendFailed)
			cause, ok := errors.AsType[*gossiper.NoticeError](failed.Err)
			if !ok || failed.Target != peerA || cause.Notice != notice || cause.Identity != "stranger" {
				t.Errorf("the event is %#v", failed)
			}
			if got := r.Stats(); got.Notices != 1 || got.Handled != 1 {
				t.Errorf("stats are %+v, want 1 handled notice", got)
			}
		})
	}
}

func TestClosedTransportEndsStep(t *testing.T) {
	for _, closed := range []error{transport.ErrClosed, fmt.Errorf("socket: %w", transport.ErrClosed)} {
		r := newRig(t, nil)
		r.transport.EXPECT().Poll(gomock.Any()).Return(0, closed)
		err := r.Step(1) // without a tick: unsent updates must not expire
		if !errors.Is(err, gossiper.ErrTransportClosed) || !errors.Is(err, transport.ErrClosed) || !errors.Is(err, net.ErrClosed) {
			t.Errorf("Step returns %v", err)
		}
	}
}

func TestFailedTransportEndsStepWithCause(t *testing.T) {
	r := newRig(t, nil)
	r.transport.EXPECT().Poll(gomock.Any()).Return(0, fmt.Errorf("%w: %w", io.ErrUnexpectedEOF, transport.ErrClosed))
	err := r.Step(1)
	if !errors.Is(err, gossiper.ErrTransportClosed) || !errors.Is(err, io.ErrUnexpectedEOF) || !strings.Contains(err.Error(), io.ErrUnexpectedEOF.Error()) {
		t.Errorf("Step returns %v", err)
	}
}

func TestDoRunsItsFunctionBeforeNextPoll(t *testing.T) {
	r := newRig(t, nil)
	var order []string
	returned := make(chan error)
	posted := make(chan struct{})
	ctx := &signallingContext{Context: t.Context(), used: posted}
	go func() {
		returned <- r.Do(ctx, func(now membership.Instant) { order = append(order, fmt.Sprint("function at ", now)) })
	}()
	<-posted
	r.transport.EXPECT().Poll(gomock.Any()).Do(func([]transport.Inbound) { order = append(order, "poll") }).Return(0, nil).AnyTimes()
	r.coordinator.EXPECT().Tick(gomock.Any(), wall).AnyTimes()
	r.coordinator.EXPECT().Outbound().AnyTimes()
	r.coordinator.EXPECT().Forgotten().AnyTimes()
	r.coordinator.EXPECT().Events().AnyTimes()
	var err error
	for now := membership.Instant(1); ; now++ {
		_ = r.Step(now)
		select {
		case err = <-returned:
		default:
			continue
		}
		break
	}
	if err != nil {
		t.Error(err)
	}
	i := slices.IndexFunc(order, func(s string) bool { return s != "poll" })
	if i < 0 || i+1 >= len(order) || order[i+1] != "poll" {
		t.Errorf("the order is %q, want the function before the poll of its step", order)
	}
}

// signallingContext closes used at the first call of Done.
type signallingContext struct {
	context.Context
	used   chan struct{}
	isUsed bool
}

func (c *signallingContext) Done() <-chan struct{} {
	if !c.isUsed {
		c.isUsed = true
		close(c.used)
	}
	return c.Context.Done()
}

func TestCancelledDoNeverRunsItsFunction(t *testing.T) {
	r := newRig(t, nil)
	ctx, cancel := context.WithCancelCause(t.Context())
	cause := errors.New("cancelled by the test")
	cancel(cause)
	for range 20 { // in some runs the function enters the mailbox, in others it does not
		err := r.Do(ctx, func(membership.Instant) { t.Error("the function of a cancelled Do runs") })
		if !errors.Is(err, cause) {
			t.Errorf("Do returns %v, want the cause of the context", err)
		}
	}
	r.polls()
	r.ticks(1, nil, nil)
	_ = r.Step(1)
}
