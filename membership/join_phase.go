package membership

// This file decides what a starting node does with a seed's answer to its Join message. Usually the node joins through the first
// seed that answers. It waits in two cases:
//
//   - The seed is "cold": it knows of no running cluster either. Joining it could found a second cluster.
//   - The seed knows a live member with this node's ID. Joining would replace that process, the "duplicate".
//
// The seed is then kept as the "fallback", through which the node joins if nothing else happens during the wait.
// lifecycle.handleFirstContact in join.go turns answers into events, and lifecycle.takeJoinStep carries out the steps.

// joinPhase is how far a node has come with its join. The first line below is for a node with seeds. The second is for a node that
// has started alone, and later contacts a cluster. Phases in brackets can be skipped.
//
//	joinAsking -> [joinAwaitingSeeds] -> [joinCheckingID] -> joinMerging -> joinOver
//	joinAlone -> [joinAloneCheckingID] -> joinOver
type joinPhase uint8

const (
	// joinAsking means that the node sends Joins, and no seed has answered.
	joinAsking joinPhase = iota
	// joinAwaitingSeeds means that a cold seed has answered. The node waits for another seed, which may know a cluster.
	joinAwaitingSeeds
	// joinCheckingID means that the node probes the address of a possible duplicate. It stops if a process answers there.
	joinCheckingID
	// joinMerging means that the node has published its member record, with the status Joining, and fetches the member table. It is
	// Up when its table equals that of a member that has joined, or that of a seed if both are cold.
	joinMerging
	// joinAlone means that the node is Up, but has never heard from another member. Its Joins omit its record, which could replace
	// a duplicate.
	joinAlone
	// joinAloneCheckingID is joinCheckingID for a node that has started alone.
	joinAloneCheckingID
	// joinOver means that no join is in progress.
	joinOver
)

// joinEvent is a seed's answer, or the end of a wait.
type joinEvent uint8

const (
	onUsableSeed joinEvent = iota // the seed knows a cluster, or no better answer is to be expected
	onColdSeed                    // the seed is cold, and other seeds have not answered yet
	onIDInUse                     // the seed has named a possible duplicate
	onWaitOver                    // neither a better seed nor the duplicate has answered in time
)

// joinStep is what a node does after a joinEvent.
type joinStep uint8

const (
	stayInPhase       joinStep = iota // ignore the event
	awaitOtherSeeds                   // keep the seed as the fallback, and enter joinAwaitingSeeds
	awaitDuplicate                    // keep the seed as the fallback, and enter joinCheckingID or joinAloneCheckingID
	mergeWithSeed                     // enter joinMerging with the seed that has just answered
	mergeWithFallback                 // enter joinMerging with the fallback
	claimOwnID                        // enter joinOver, and repeat the Joins, now with the node's record
)

// joinRules has the step for each phase and event. Missing pairs are stayInPhase. For example, a usable seed does not end
// joinCheckingID, because that seed may just not have heard of the duplicate.
var joinRules = [joinOver + 1][onWaitOver + 1]joinStep{
	joinAsking:          {onUsableSeed: mergeWithSeed, onColdSeed: awaitOtherSeeds, onIDInUse: awaitDuplicate},
	joinAwaitingSeeds:   {onUsableSeed: mergeWithSeed, onIDInUse: awaitDuplicate, onWaitOver: mergeWithFallback},
	joinCheckingID:      {onWaitOver: mergeWithFallback},
	joinAlone:           {onUsableSeed: claimOwnID, onColdSeed: claimOwnID, onIDInUse: awaitDuplicate, onWaitOver: claimOwnID},
	joinAloneCheckingID: {onWaitOver: claimOwnID},
	// Answers to the Joins of joinAlone can arrive after that phase has ended.
	joinOver: {onUsableSeed: claimOwnID, onColdSeed: claimOwnID, onIDInUse: awaitDuplicate},
}

func (p joinPhase) next(event joinEvent) joinStep { return joinRules[p][event] }

// phase computes the node's phase. The phase is not stored, because code elsewhere ends phases too: any message from a member ends
// joinAlone, and the node forgets a duplicate when it takes a new generation (a new lifetime of its ID).
func (l *lifecycle) phase() joinPhase {
	isCheckingID := l.own.duplicate.isNamedBySeed
	knowsNobody := l.memberHeardAt == 0 && len(l.table.Peers()) == 0
	switch {
	case l.stage == stageContacting && isCheckingID:
		return joinCheckingID
	case l.stage == stageContacting && l.joining.fallbackAt != Never:
		return joinAwaitingSeeds
	case l.stage == stageContacting:
		return joinAsking
	case l.stage == stageJoining:
		return joinMerging
	case l.stage == stageUp && isCheckingID:
		return joinAloneCheckingID
	case l.stage == stageUp && knowsNobody && !l.joining.hasClaimedID:
		return joinAlone
	}
	return joinOver
}
