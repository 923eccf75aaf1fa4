package calls

import "time"

const (
	// The bounds of the window of a pipe, in bytes. The upper one is the largest send buffer of Linux.
	minPipeWindow = 64 << 10
	maxPipeWindow = 4 << 20
	// pipeQueueTime is how long messages may wait in a pipe, beyond twice its least delay.
	pipeQueueTime = 50 * time.Millisecond
	// marksPerWindow is the number of marks in a full window.
	marksPerWindow = 4
	// stuckPeriods is the number of probe intervals without an echo after which a pipe is given up, for as long again.
	stuckPeriods = 30
)

// pipe follows the whole messages to one process through a reliable network, which keeps their order but may drop them without
// notice. No time proves a loss there, because the link may be slow. So the sender puts a mark behind them, with the number of
// bytes so far, and the other side echoes it. The messages before that mark have then passed: they have arrived, or are lost.
//
// The network does the congestion control. The window only keeps the excess in the queues of the calls, where methods take turns
// and a call can still be withdrawn. A message counts until it has passed, even if its call is over.
//
// T is the owner of a message. The zero value is an empty pipe.
type pipe[T any] struct {
	parcels []parcel[T]
	// These count bytes: all, those before the latest mark, and those that have passed.
	sent, marked, passed uint64
	window               int
	// delay is the latest time from a message to its echo, and minDelay the least. flight is that of the message.
	delay, minDelay time.Duration
	flight          int
	// markAt is the time of the next mark. movedAt is that of the last echo, or of the first message in an empty pipe.
	markAt, movedAt Instant
	stuckUntil      Instant
}

// parcel is a message in a pipe. end is pipe.sent, and flight the size of all parcels, when it was added.
type parcel[T any] struct {
	owner  T
	end    uint64
	flight int
	sentAt Instant
}

func (p *pipe[T]) inFlight() int { return int(p.sent - p.passed) }
func (p *pipe[T]) isEmpty() bool { return len(p.parcels) == 0 }
func (p *pipe[T]) limit() int    { return max(p.window, minPipeWindow) }
func (p *pipe[T]) hasRoom() bool { return p.inFlight() < p.limit() }

// targetDelay returns the delay with a full window.
func (p *pipe[T]) targetDelay() time.Duration { return 2*p.minDelay + pipeQueueTime }

// millisFor estimates for how long some bytes take up the link. It is 0 before the first echo, and too high while the link is idle.
func (p *pipe[T]) millisFor(bytes int) uint32 {
	return uint32((p.delay * time.Duration(bytes) / time.Duration(max(p.flight, bytes, 1))).Milliseconds())
}

// silence returns for how long an echo has been awaited.
func (p *pipe[T]) silence(now Instant) time.Duration {
	if p.isEmpty() {
		return 0
	}
	return now.Sub(p.movedAt)
}

// add notes a message that is sent.
func (p *pipe[T]) add(now Instant, owner T, bytes int) {
	if p.isEmpty() {
		p.movedAt, p.marked = now, p.sent
	}
	if p.marked == p.sent {
		p.markAt = now.Add(ackDelay)
	}
	p.sent += uint64(bytes)
	p.parcels = append(p.parcels, parcel[T]{owner, p.sent, p.inFlight(), now})
	if int(p.sent-p.marked) >= p.limit()/marksPerWindow {
		p.markAt = now
	}
}

// nextMark returns the mark to send now, or 0.
func (p *pipe[T]) nextMark(now Instant, period time.Duration) uint64 {
	if p.isEmpty() || now < p.markAt {
		return 0
	}
	p.marked, p.markAt = p.sent, now.Add(min(max(2*p.delay, pipeQueueTime, p.silence(now)/2), period/2))
	return p.marked
}

// echoed handles the echo of a mark, and calls passed for each message before it.
func (p *pipe[T]) echoed(now Instant, mark uint64, passed func(T)) {
	if p.isEmpty() || mark < p.parcels[0].end || mark > p.marked {
		return
	}
	last := p.pass(mark, passed)
	p.movedAt, p.delay = now, max(now.Sub(last.sentAt), time.Microsecond)
	if p.minDelay == 0 || p.delay < p.minDelay {
		p.minDelay = p.delay
	}
	p.flight = last.flight
	target := p.targetDelay()
	if fitting := int(min(time.Duration(last.flight)*target/p.delay, maxPipeWindow)); fitting > p.window || p.delay > target {
		p.window = fitting
	}
}

// giveUpIfStuck empties a pipe that has neither delivered nor failed for a long time. Calls would otherwise wait for ever.
func (p *pipe[T]) giveUpIfStuck(now Instant, period time.Duration, passed func(T)) {
	if p.silence(now) >= stuckPeriods*period {
		p.pass(p.sent, passed)
		p.window, p.stuckUntil = 0, now.Add(stuckPeriods*period)
	}
}

// pass removes the messages before a mark, and returns the last of them.
func (p *pipe[T]) pass(mark uint64, passed func(T)) (last parcel[T]) {
	for !p.isEmpty() && p.parcels[0].end <= mark {
		last = pop(&p.parcels)
		p.passed = last.end
		passed(last.owner)
	}
	return last
}
