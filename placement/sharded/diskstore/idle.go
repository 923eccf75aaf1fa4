package diskstore

import "time"

// Commits drive the checkpoints of a busy store. This file drives those of a quiet one, so that it releases the memory of its
// log and the space of deleted values. A timer runs the maintenance as long as there is something left to do.

const (
	maintenanceInterval = 5 * time.Second
	// A store is idle if its log has grown by less than one part in idleGrowthDivisor since the last run. At any steady rate
	// of commits, that happens after so many runs, so no change stays in the log for long.
	idleGrowthDivisor = 256
	// runsPerRetry spaces the attempts of a compaction that fails, since each may write much.
	runsPerRetry = 12
)

// maintenance is the engine's state for this file. engine.mu guards it.
type maintenance struct {
	// timer is nil unless a run is scheduled.
	timer *time.Timer
	// count is the number of runs so far.
	count int
	// logBytes is the size of the active log at the last run, or 0 if the logs were swapped since.
	logBytes int64
}

// scheduleMaintenance makes sure that a run follows. The caller holds e.mu.
func (e *engine) scheduleMaintenance() {
	if e.maintenance.timer == nil {
		e.maintenance.timer = time.AfterFunc(maintenanceInterval, e.runMaintenance)
	}
}

// endMaintenance makes sure that no run is in progress or follows.
func (e *engine) endMaintenance() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.maintenance.timer != nil {
		e.maintenance.timer.Stop()
		e.maintenance.timer = nil
	}
}

func (e *engine) runMaintenance() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.maintenance.timer == nil {
		return // endMaintenance came between the timer and the lock
	}
	e.maintenance.timer = nil
	e.maintenance.count++
	if e.maintenance.count%runsPerRetry == 0 {
		e.checkpoint.retryCompaction()
	}
	isComplete, err := e.checkpoint.awaitProgress(0)
	switch {
	case mayPass(err):
		e.checkpoint.resume()
	case isComplete && e.needsEarlyCheckpoint():
		e.rotate()
	}
	e.maintenance.logBytes = e.active.file.Size()
	if !e.active.isEmpty() || e.checkpoint.hasWork() {
		e.scheduleMaintenance()
	}
}

// needsEarlyCheckpoint reports whether the store is idle, its disk is low on room, or the active log deletes much of it.
// Deletions are too short to fill a log.
func (e *engine) needsEarlyCheckpoint() bool {
	if e.active.isEmpty() {
		return false
	}
	if space := e.lastSpace.Load(); space != nil && space.IsLow() {
		return true
	}
	size := e.active.file.Size()
	isIdle := size-e.maintenance.logBytes <= size/idleGrowthDivisor
	return isIdle || int64(e.active.contents.deletions) > e.countRecords()/4
}
