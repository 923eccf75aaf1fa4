package diskstore

import "time"

// Commits drive the checkpoints of a busy store. This file drives those of a quiet one, so that it releases the memory of its
// log and the space of deleted values. A timer reviews the store as long as there is something left to do.

const (
	reviewInterval = 5 * time.Second
	// A store is idle if its log has grown by less than one part in idleGrowthDivisor since the last review. At any steady rate
	// of commits, that happens after so many reviews, so no change stays in the log for long.
	idleGrowthDivisor = 256
	// reviewsPerRetry spaces the attempts of a compaction that fails, since each may write much.
	reviewsPerRetry = 12
)

// reviews is the engine's state for this file. engine.mu guards it.
type reviews struct {
	// timer is nil unless a review is scheduled.
	timer *time.Timer
	// count is the number of reviews so far.
	count int
	// logBytes is the size of the active log at the last review, or 0 if the logs were swapped since.
	logBytes int64
}

// scheduleReview makes sure that a review follows. The caller holds e.mu.
func (e *engine) scheduleReview() {
	if e.reviews.timer == nil {
		e.reviews.timer = time.AfterFunc(reviewInterval, e.review)
	}
}

// endReviews makes sure that no review is running or follows.
func (e *engine) endReviews() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.reviews.timer != nil {
		e.reviews.timer.Stop()
		e.reviews.timer = nil
	}
}

func (e *engine) review() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.reviews.timer == nil {
		return // endReviews came between the timer and the lock
	}
	e.reviews.timer = nil
	e.reviews.count++
	if e.reviews.count%reviewsPerRetry == 0 {
		e.checkpoint.retryCompaction()
	}
	isComplete, err := e.checkpoint.awaitProgress(0)
	switch {
	case mayPass(err):
		e.checkpoint.resume()
	case isComplete && e.needsEarlyCheckpoint():
		e.rotate()
	}
	e.reviews.logBytes = e.active.file.Size()
	if !e.active.isEmpty() || e.checkpoint.hasWork() {
		e.scheduleReview()
	}
}

// needsEarlyCheckpoint reports whether the store is idle, or the active log deletes much of it. Deletions are too short to fill a log.
func (e *engine) needsEarlyCheckpoint() bool {
	if e.active.isEmpty() {
		return false
	}
	size := e.active.file.Size()
	isIdle := size-e.reviews.logBytes <= size/idleGrowthDivisor
	return isIdle || int64(e.active.contents.deletions) > e.countRecords()/4
}
