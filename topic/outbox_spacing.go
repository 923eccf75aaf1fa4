package topic

import "time"

// A message costs a call for each subscriber: a round. Among many subscribers, steady traffic would take all of the sender's CPU,
// and arrive later for it. So an outbox has a leaky bucket. It counts the calls that it starts, and forgets one round in each
// spacing. While the bucket has room, outbox.publish releases each message at once. When it is full, the cursors take turns, and
// each call carries the messages of one spacing. Calls that all began together would wait for each other as well.
//
// The bucket counts calls, not messages. So neither a burst nor a distant subscriber fills it, because their messages share calls
// anyway. It leaks by a timer and reads no clock, which could step.

// bucket is the state of the spacing in an outbox.
type bucket struct {
	// rounds is the content. The timer of outbox.leak runs exactly while it is above 0.
	rounds float64
	// turn is the index of the cursor that was last released.
	turn int
}

func (b *bucket) isFull() bool { return b.rounds >= burstRounds }

// spacing returns the time between two calls to a subscriber under sustained load. It is 0 for few subscribers.
func (o *outbox) spacing() time.Duration {
	return min(time.Duration(max(len(o.cursors)-unspacedSubscribers, 0))*spacingPerSubscriber, maxSpacing)
}

// releaseInTurn releases the waiting messages for as many cursors as the bucket has room for.
func (o *outbox) releaseInTurn() {
	b := &o.bucket
	for range o.cursors {
		if b.isFull() {
			return
		}
		b.turn = (b.turn + 1) % len(o.cursors)
		addsCall := o.cursors[b.turn].release()
		if !addsCall || o.spacing() == 0 {
			continue
		}
		if b.rounds == 0 {
			o.hub.node.After(leakInterval, o.leak)
		}
		b.rounds += 1 / float64(len(o.cursors))
	}
}

// releaseAll releases the waiting messages for all cursors, without regard to the bucket.
func (o *outbox) releaseAll() {
	for _, c := range o.cursors {
		c.release()
	}
}

// leak makes room in the bucket, and uses it. The bucket becomes empty if too few subscribers are left for a spacing.
func (o *outbox) leak() {
	o.hub.mu.Lock()
	defer o.hub.mu.Unlock()
	b := &o.bucket
	b.rounds = max(b.rounds-float64(leakInterval)/float64(max(o.spacing(), 1)), 0)
	if b.rounds > 0 {
		o.hub.node.After(leakInterval, o.leak)
	}
	o.releaseInTurn()
}
