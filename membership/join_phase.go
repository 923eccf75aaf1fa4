package membership

// joinPhase is how far a node has come with its join. A node with seeds takes the first way, and one that has started
// alone the second, when it first contacts another. Phases in brackets can be skipped.
//
//	joinAsking -> [joinAwaitingSeeds] -> [joinCheckingID] -> joinMerging -> joinOver
//	joinAlone -> [joinAloneCheckingID] -> joinOver
type joinPhase uint8

const (
	// joinAsking: the node contacts its seeds. An answer names the greatest generation of its ID that the seed knows.
	joinAsking joinPhase = iota
	// joinAwaitingSeeds: a seed has answered that it has not joined either (a cold start). Another may know a cluster.
	joinAwaitingSeeds
	// joinCheckingID: a seed knows a live member with this node's ID at another address. The node probes that
	// address, and stops if a process answers.
	joinCheckingID
	// joinMerging: the node has a greater generation in status Joining, and compares its table with that of the seed, or
	// of the member to which a busy seed has redirected it. It is Up when one member that has joined agrees. In a
	// cold start, a seed is enough.
	joinMerging
	// joinAlone: the node is Up, and has never heard a member. Its Joins hide its record, which could replace another process.
	joinAlone
	// joinAloneCheckingID is joinCheckingID for such a node.
	joinAloneCheckingID
	// joinOver: no join is in progress. After one, the node still compares its table with those of a few more members.
	joinOver
)

// joinEvent is the answer to a Join without a record, or the end of a wait.
type joinEvent uint8

const (
	onUsableSeed joinEvent = iota // the seed knows a cluster, or no better answer is to be expected
	onColdSeed                    // the seed knows no cluster, and others have not answered yet
	onIDInUse                     // the seed knows a member that may be another process with this node's ID
	onWaitOver                    // neither a better seed nor that process has answered in time
)

// joinStep is what a node does after a joinEvent.
type joinStep uint8

const (
	stayInPhase       joinStep = iota
	awaitOtherSeeds            // leads to joinAwaitingSeeds, with the seed as the fallback
	awaitDuplicate             // leads to a check of the ID, with the seed as the fallback
	mergeWithSeed              // leads to joinMerging
	mergeWithFallback          // leads to joinMerging
	claimOwnID                 // leads to joinOver, and repeats the Joins with the record
)

// joinRules has the step for each phase and event. All other pairs change nothing: during a check of the ID, for example,
// the seed that has named the member knows more than one that does not.
var joinRules = [joinOver + 1][onWaitOver + 1]joinStep{
	joinAsking:          {onUsableSeed: mergeWithSeed, onColdSeed: awaitOtherSeeds, onIDInUse: awaitDuplicate},
	joinAwaitingSeeds:   {onUsableSeed: mergeWithSeed, onIDInUse: awaitDuplicate, onWaitOver: mergeWithFallback},
	joinCheckingID:      {onWaitOver: mergeWithFallback},
	joinAlone:           {onUsableSeed: claimOwnID, onColdSeed: claimOwnID, onIDInUse: awaitDuplicate, onWaitOver: claimOwnID},
	joinAloneCheckingID: {onWaitOver: claimOwnID},
	joinOver:            {onUsableSeed: claimOwnID, onColdSeed: claimOwnID, onIDInUse: awaitDuplicate}, // late answers to joinAlone
}

func (p joinPhase) next(event joinEvent) joinStep { return joinRules[p][event] }

// phase returns the node's phase. It is not stored, because other parts end phases too: any envelope of a member ends
// joinAlone, and a new generation ends a check of the ID.
func (l *lifecycle) phase() joinPhase {
	isChecking := l.own.duplicate.isFirst
	isUnknown := l.heardAt == 0 && len(l.table.Peers()) == 0
	switch {
	case l.stage == stageContacting && isChecking:
		return joinCheckingID
	case l.stage == stageContacting && l.joining.fallbackAt != Never:
		return joinAwaitingSeeds
	case l.stage == stageContacting:
		return joinAsking
	case l.stage == stageJoining:
		return joinMerging
	case l.stage == stageUp && isChecking:
		return joinAloneCheckingID
	case l.stage == stageUp && isUnknown && !l.joining.hasClaimedID:
		return joinAlone
	}
	return joinOver
}
