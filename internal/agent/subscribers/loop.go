package subscribers

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/operate/topics"
)

// What has to succeed is tried again after a pause, which doubles with each failure.
const (
	firstPause = time.Second
	maxPause   = time.Minute
)

// step is a part of a loop that can fail. Its finding lasts until the same step succeeds.
type step int

const (
	stepSubscribe step = iota
	stepNotice
	stepMessage
	stepCount
)

var advice = [stepCount]struct{ problem, remedy string }{
	stepSubscribe: {"cannot subscribe", "remove the cause; the agent tries again within a minute"},
	stepNotice: {"gets no messages, because it fails for the notice of missed ones",
		"make the program succeed when HEARSAY_RUN_EVENT is missed, or set on_missed; the agent runs it again within a minute"},
	stepMessage: {"has failed for its last message", "correct the program, or raise its timeout; it gets a notice instead of that message"},
}

// loop runs the programs of one subscriber.
type loop struct {
	Subscriber
	set     *Set
	journal *program.Journal
	// end lets no further run begin. ended is closed after the last one.
	end   context.CancelFunc
	ended chan struct{}
	// problems has the last result of each step. The mutex of the set guards it.
	problems [stepCount]error
}

func (l *loop) hasEnded() bool {
	select {
	case <-l.ended:
		return true
	default:
		return false
	}
}

// follow handles messages until ctx or the node ends. It begins after those predecessors that have its topic.
func (l *loop) follow(ctx context.Context, predecessors []*loop) {
	var messages iter.Seq[topics.Message]
	subscribe := func() (err error) {
		messages, err = l.topic.Follow(ctx, l.set.node)
		return err
	}
	if !l.insist(ctx, stepSubscribe, subscribe) {
		return
	}
	for _, other := range predecessors {
		if other.settings.Topic == l.settings.Topic && l.set.node.WaitSignal(ctx, other.ended) != nil {
			return
		}
	}
	notify := func() error { return l.run(topics.Message{Missed: true}) }
	for m := range messages {
		isHandled := !m.Missed && l.note(stepMessage, l.run(m))
		if !isHandled && !l.insist(ctx, stepNotice, notify) {
			return
		}
	}
}

// insist repeats a step until it succeeds. It returns false if ctx or the node ends first.
func (l *loop) insist(ctx context.Context, s step, attempt func() error) bool {
	node := l.set.node
	for pause := firstPause; ctx.Err() == nil && node.Err() == nil; pause = min(2*pause, maxPause) {
		if l.note(s, attempt()) {
			return true
		}
		pausing, cancel := node.WithTimeout(ctx, pause)
		_ = node.WaitSignal(pausing, nil) // the loop checks why it has ended
		cancel()
	}
	return false
}

func (l *loop) run(m topics.Message) error {
	p, job := l.job(m)
	logEnd := l.journal.Begin("program", p.String(), "event", job.Variables["EVENT"], "sender", m.Sender)
	result, err := l.set.run(l.set.running, p, job)
	logEnd(result, err)
	return err
}

// note reports the result of a step, and returns whether it is a success.
func (l *loop) note(s step, err error) bool {
	if l.set.running.Err() != nil {
		return false // the agent has ended the program
	}
	if err != nil && s == stepSubscribe { // the journal has the runs
		l.set.node.Logger().Warn("message handler "+advice[s].problem, "topic", l.settings.Topic, "error", err, "remedy", advice[s].remedy,
			"finding", findingKind)
	}
	l.set.noteStep(l, s, err)
	return err == nil
}

// findings needs the mutex of the set.
func (l *loop) findings() (all []hearsay.Finding) {
	for s, err := range l.problems {
		if err != nil {
			problem := fmt.Sprintf("a handler of the topic %q %s: %v", l.settings.Topic, advice[s].problem, err)
			all = append(all, hearsay.Finding{Kind: findingKind, Problem: problem, Remedy: advice[s].remedy})
		}
	}
	return all
}
