package sharded

import "time"

// timing has the times that depend on failure detection and gossip. They grow with a probe interval above a second. They do
// not shrink with a shorter one, because they also cover handlers and the Store.
type timing struct{ probeInterval time.Duration }

func (t timing) periods(count time.Duration) time.Duration {
	return count * max(t.probeInterval, time.Second)
}

// requestTimeout is the default of Config.Timeout. It is longer than the takeover after a crash.
func (t timing) requestTimeout() time.Duration { return t.periods(defaultTimeout / time.Second) }

// clockRefresh is the time between two polls of clocks that agree, and clockRetry that for others.
func (t timing) clockRefresh() time.Duration { return t.periods(60) }
func (t timing) clockRetry() time.Duration   { return t.periods(10) }

// accusationLag is the time for which a member can keep its contact although it is accused.
func (t timing) accusationLag() time.Duration { return t.periods(5) }

// dismissalLag is the time in which the holder learns that a dismissed member publishes no copy.
func (t timing) dismissalLag() time.Duration { return t.periods(5) }

// maxInvalid is the time for which requests wait for the return of the lease. After a longer gap, the term ends.
func (t timing) maxInvalid() time.Duration { return t.periods(2) }

// failureDelay is the time after which a silent member is a problem. Before, it may have crashed.
func (t timing) failureDelay() time.Duration { return t.periods(10) }

// stopLag is the time in which a member hears of those that stop together with it.
func (t timing) stopLag() time.Duration { return t.periods(1) }

// drainPatience is the time after the death of a member in which those that drain wait for its return, if no other can take
// their data.
func (t timing) drainPatience() time.Duration { return t.periods(60) }

// startPatience is the time that a member gets between its join and its call of Start.
func (t timing) startPatience() time.Duration { return t.periods(60) }

// surveyPatience is how long a new holder waits for further members of the in-sync set, if it can do without them.
func (t timing) surveyPatience() time.Duration { return t.periods(2) }

// replicaPatience is the silence after which a live member is removed from an in-sync set. A request outlasts it.
func (t timing) replicaPatience() time.Duration { return t.periods(5) }

// shunTime is how long such a member stays out, unless it is needed. Each return can delay the writes again.
func (t timing) shunTime() time.Duration { return t.periods(30) }

// restartPatience is the time in which a member that has drained is expected back with its disk.
func (t timing) restartPatience() time.Duration { return t.periods(120) }

// restartTime is longer than an ordinary restart, from the drain of a member until it has caught up.
func (t timing) restartTime() time.Duration { return t.periods(90) }
