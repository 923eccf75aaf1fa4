package calls

import "time"

const (
	// minPipeWindow is the smallest window of a pipe, in bytes.
	minPipeWindow = 64 << 10
	// maxPipeWindow is the largest window of a pipe, in bytes. It equals the largest send buffer of Linux.
	maxPipeWindow = 4 << 20
	// pipeQueueTime is how long messages may wait in a pipe, beyond twice its least delay.
	pipeQueueTime = 50 * time.Millisecond
	// marksPerWindow is the number of marks that a full window of messages gets, so that room becomes free in steps.
	marksPerWindow = 4
	// stuckIntervals is the number of probe intervals without an echo after which a pipe is given up. The sender then uses
	// fragments for the same time.
	stuckIntervals = 30
)

// pipe tracks the whole (large, but unfragmented) messages that travel to one process over a reliable transport, such as TCP.
// The Caller has pipes for requests (whole_request.go), and the Receiver for responses (whole_response.go).
//
// The transport keeps messages in order, but drops them without notice if a connection ends. No timeout proves such a loss,
// because the link may just be slow. So the sender follows its messages with a mark, a small message with the number of bytes
// so far, and the other side returns that number as an echo. The messages before the mark have then passed: each has either
// arrived or is lost for good.
//
// The transport does the congestion control. The pipe's window only keeps excess messages in this package's queues, where
// methods take turns and a call can still be withdrawn. A message counts until it has passed, even if its call is over.
//
// T is the sender's state of a call. The zero value is an empty pipe.
type pipe[T any] struct {
	// messages has the messages that have not passed, the oldest first.
	messages []pipedMessage[T]
	// sent counts the bytes of all messages so far.
	sent uint64
	// marked is the value of sent at the latest mark. Later bytes still need a mark.
	marked uint64
	// passed counts the bytes of the messages that have passed. It is at most sent.
	passed uint64
	// window estimates how many bytes the link delivers in targetDelay. It is 0 while that is unknown.
	window int
	// delay is the time from the sending of the last echoed message to its echo, or 0 before the first echo.
	delay time.Duration
	// minDelay is the lowest delay that was measured.
	minDelay time.Duration
	// flightSize is the number of bytes that the link delivered during delay.
	flightSize int
	// markAt is when the next mark is due, unless the pipe is empty.
	markAt Instant
	// movedAt is the time of the last progress: an echo, or the first message in an empty pipe.
	movedAt Instant
	// stuckUntil is the time before which the pipe must not be used. giveUpIfStuck sets it.
	stuckUntil Instant
}

// pipedMessage is a message that has not passed yet.
type pipedMessage[T any] struct {
	// owner is the call to which the message belongs.
	owner T
	// end is pipe.sent directly after the message. An echo of at least this value covers the message.
	end uint64
	// flightSize is the number of bytes that were in the pipe directly after the message was added.
	flightSize int
	sentAt     Instant
}

func (p *pipe[T]) inFlight() int { return int(p.sent - p.passed) }

func (p *pipe[T]) isEmpty() bool { return len(p.messages) == 0 }

func (p *pipe[T]) limit() int { return max(p.window, minPipeWindow) }

func (p *pipe[T]) hasRoom() bool { return p.inFlight() < p.limit() }

// targetDelay returns the time to an echo at which the size of the window aims.
func (p *pipe[T]) targetDelay() time.Duration { return 2*p.minDelay + pipeQueueTime }

// millisFor estimates for how many milliseconds some bytes occupy the link. The result is 0 before the first echo. It is too high
// on an idle link, where the delay is mostly the round trip.
func (p *pipe[T]) millisFor(bytes int) uint32 {
	return uint32((p.delay * time.Duration(bytes) / time.Duration(max(p.flightSize, bytes, 1))).Milliseconds())
}

// silence returns for how long an echo has been awaited.
func (p *pipe[T]) silence(now Instant) time.Duration {
	if p.isEmpty() {
		return 0
	}
	return now.Sub(p.movedAt)
}

// presentDelay returns the latest time to an echo, or the age of the oldest message if that is more.
func (p *pipe[T]) presentDelay(now Instant) time.Duration {
	if p.isEmpty() {
		return p.delay
	}
	return max(p.delay, now.Sub(p.messages[0].sentAt))
}

// add notes a message that is sent, and schedules its mark. The mark waits briefly, so that it can cover further messages.
func (p *pipe[T]) add(now Instant, owner T, bytes int) {
	if p.isEmpty() {
		p.movedAt = now
		p.marked = p.sent
	}
	if p.marked == p.sent {
		p.markAt = now.Add(ackDelay)
	}
	p.sent += uint64(bytes)
	p.messages = append(p.messages, pipedMessage[T]{owner, p.sent, p.inFlight(), now})
	if int(p.sent-p.marked) >= p.limit()/marksPerWindow {
		p.markAt = now
	}
}

// nextMark returns the mark to send now, or 0 if none is due. Marks can be lost too, so it schedules a repetition, with backoff.
func (p *pipe[T]) nextMark(now Instant, probeInterval time.Duration) uint64 {
	if p.isEmpty() || now < p.markAt {
		return 0
	}
	p.marked = p.sent
	p.markAt = now.Add(min(max(2*p.delay, pipeQueueTime, p.silence(now)/2), probeInterval/2))
	return p.marked
}

// echoed handles the echo of a mark. It calls passed for each message before the mark, and adapts the window.
func (p *pipe[T]) echoed(now Instant, mark uint64, passed func(T)) {
	if p.isEmpty() || mark < p.messages[0].end || mark > p.marked {
		return // the echo is a duplicate, or of a mark that this pipe has not sent
	}
	last := p.pass(mark, passed)
	p.movedAt = now
	p.delay = max(now.Sub(last.sentAt), time.Microsecond)
	if p.minDelay == 0 || p.delay < p.minDelay {
		p.minDelay = p.delay
	}
	p.flightSize = last.flightSize
	target := p.targetDelay()
	deliverable := int(min(time.Duration(last.flightSize)*target/p.delay, maxPipeWindow))
	// A low rate may only mean that there was little to send, so the window shrinks only after a late echo.
	if deliverable > p.window || p.delay > target {
		p.window = deliverable
	}
}

// giveUpIfStuck treats all messages as passed if no echo has come for stuckIntervals. Their calls would otherwise wait for ever.
func (p *pipe[T]) giveUpIfStuck(now Instant, probeInterval time.Duration, passed func(T)) {
	if p.silence(now) >= stuckIntervals*probeInterval {
		p.pass(p.sent, passed)
		p.window = 0
		p.stuckUntil = now.Add(stuckIntervals * probeInterval)
	}
}

// pass removes the messages before a mark, and returns the last of them.
func (p *pipe[T]) pass(mark uint64, passed func(T)) (last pipedMessage[T]) {
	for !p.isEmpty() && p.messages[0].end <= mark {
		last = pop(&p.messages)
		p.passed = last.end
		passed(last.owner)
	}
	return last
}
