package topic

import "time"

// MaxBytes is the size of the largest encoded message.
const MaxBytes = 128 << 10

const (
	maxNameBytes = 90
	// maxTopics limits the topics that a process publishes to, and separately those that it subscribes to.
	maxTopics = 1024
	// maxForgotten is the number of members that a node remembers after its view has dropped them.
	maxForgotten = 4096
	// A node gossips its last maxSightings sightings, and remembers maxAccounted generations that need no notice.
	maxSightings = 32
	maxAccounted = 1024
	// About firstReporters members gossip a sighting in the first tick, and four times as many in each later one, until
	// there are enoughReports.
	firstReporters = 8
	enoughReports  = 3

	// recordOverhead is added to the size of each message for the following limits.
	recordOverhead = 64
	// maxQueueBytes limits one outbox or subscription, and maxOutboxesBytes all outboxes of a node.
	maxQueueBytes    = 16 << 20
	maxOutboxesBytes = 64 << 20
	// maxBatchBytes keeps a batch within a call, and within the number of records that the schema allows.
	maxBatchBytes = 250 << 10
	// fullBatchBytes is the size from which waiting for more messages saves little.
	fullBatchBytes = 64 << 10
)

const (
	// A batch costs a call for each subscriber, so the pause after it grows with their number.
	pausePerSubscriber = 2 * time.Millisecond
	maxPause           = 100 * time.Millisecond
	// A pause that has gathered fewer than thinBatch messages is followed by one that is thinFactor times as long.
	thinBatch  = 16
	thinFactor = 3
	// firstRetry is the wait after a failed call. It doubles up to a probe interval.
	firstRetry = 10 * time.Millisecond
	// reminderFactor is the growth of the time between the notices about a member that stays dead.
	reminderFactor = 4
)

// These times are in probe intervals.
const (
	// retryPeriods is how long a sender tries to deliver a message.
	retryPeriods = 10
	// discoveryPeriods limits the time after joining in which a sender keeps messages for subscribers yet unknown.
	discoveryPeriods = 10
	// A node that leaves spends at most flushPeriods on its messages, farewellPeriods on its farewell, and leavePeriods on
	// both. In a busy cluster, it takes more than one period to find and supply a member that gossip has missed.
	flushPeriods    = 3
	farewellPeriods = 2
	leavePeriods    = 4
	// reminderPeriods is the time from a death to the first reminder.
	reminderPeriods = 60
	// recentPeriods is how long the news of a generation may take to reach all members that stay alive. It is twice
	// the longest time that any configuration tolerates silence.
	recentPeriods = 600
	// arrivalPeriods is how long that news takes without a fault.
	arrivalPeriods = 5
	// findingPeriods is how long a finding outlasts its cause.
	findingPeriods = 60
)
