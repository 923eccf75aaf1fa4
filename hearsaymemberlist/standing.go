package hearsaymemberlist

// standing is the state of one process, which is a name at an address. This file has all rules by which a process becomes
// a member and stops being one. It has no side effect: roster.go gathers the facts, and does what decide returns.
//
// Two protocols report on a process: hearsay, and memberlist, which is called the original. In the mode Alone, the original
// lists only this node. The program knows members by name, and at most one process holds a name. It is told of:
//
//   - A JOIN when a name gets a holder. The process must be admitted: its address is allowed, its versions fit, and the
//     AliveDelegate agrees. And hearsay has it live with its name and Meta, or the original lists it, or a running Join
//     of this node has met it (originalMet) and it has not gone for hearsay. If the original lists one that has gone for
//     hearsay, it must first answer a Ping, or be known as plain memberlist.
//   - A LEAVE when the holder goes, and no other process takes the name. This node goes when the original drops it. A
//     process that hearsay does not know goes when the original drops it, or when the Join that has met it fails. Any other
//     process goes when hearsay says that it has left or is dead, unless one of the reasons below keeps it.
//   - An UPDATE when the holder has new Meta, or another process takes the name because the holder is silent or has gone.
//     A silent one gets it back, with another update, if it answers before it has gone or restarted.
//   - A CONFLICT when two processes with one name both answer a Ping. The holder keeps the name.
//
// A member that has gone for hearsay stays:
//
//   - While it has a reprieve.
//   - While the original lists it. A dead one also stays for three probe intervals after the original has dropped it.
//     In both cases it gets a Ping, unless it is known as plain memberlist, and goes as soon as it fails that.
//   - During a search, if it is dead, those intervals are over, and this node is in the mode Both. A search is one more
//     Ping, and a Join if the member answers. It ends within a few probe intervals, and may make the original list it again.
//
// This node itself is a member only while the original lists it. It needs no Ping, and always keeps its name.
//
// A suspicion causes no event in either protocol.
type standing uint8

// With these standings, the process is no member.
const (
	// standingAbsent: neither protocol has the process. Each one begins and ends so.
	standingAbsent standing = iota
	// standingRefused: it is not admitted. The node asks again from time to time.
	standingRefused
	// standingSilent: it has gone for hearsay, and has not answered a Ping. The Pings go on while the original lists it.
	standingSilent
	// standingRival: it would be a member, but another process holds its name.
	standingRival
	// standingOusted: the same, and it held the name itself until it failed a Ping.
	standingOusted
)

// With these, it is a member.
const (
	// standingLive: the protocol that is responsible for the process has it.
	standingLive standing = standingOusted + 1 + iota
	// standingAwaited: the original does not list it. hearsay has it live or is joining it, but still lacks its name and Meta.
	standingAwaited
	// standingReprieved: it is dead for hearsay, but may only lack CPU.
	standingReprieved
	// standingDoubted: it has gone for hearsay, but may have restarted as plain memberlist. A Ping is on its way.
	standingDoubted
	// standingAnswering: it has gone for hearsay, but has answered that Ping.
	standingAnswering
	// standingSought: it is dead for both protocols, but the original may have missed the news of its return. A search runs.
	standingSought
)

func (s standing) isMember() bool { return s >= standingLive }

// dependsOnPing reports whether the standing follows from the answer to a Ping.
func (s standing) dependsOnPing() bool {
	return s == standingSilent || s == standingDoubted || s == standingAnswering || s == standingSought
}

// isSettled reports whether only news can change the standing. All others are decided again in each probe interval.
func (s standing) isSettled() bool { return s == standingAbsent || s == standingLive }

// hearsayWord is what hearsay says about a process.
type hearsayWord uint8

const (
	hearsayUnknown hearsayWord = iota
	hearsayPartial             // live or suspect, but its name and Meta have not arrived
	hearsayLive                // live or suspect, with its name and Meta
	hearsayDead                // also if it was then forgotten, until the original lists it as plain memberlist
	hearsayLeft                // leaving, left or forgotten
)

// originalWord is what the original says about a process.
type originalWord uint8

const (
	originalUnknown originalWord = iota
	originalListed               // live or suspect
	originalDropped              // it was listed less than three probe intervals ago
	originalMet                  // in the mode Alone: a Join of this node, which still runs, has admitted it and got a datagram from it
)

// facts are what this node knows about a process.
type facts struct {
	hearsay  hearsayWord
	original originalWord
	// isSelf: it is this node.
	isSelf bool
	// inModeBoth: this node is in the mode Both.
	inModeBoth bool
	// isPlain: the latest news from its address is that of plain memberlist, without hearsay.
	isPlain bool
	// isUp: hearsay has it as up, and so neither as joining nor as suspect.
	isUp bool
	// hasRestarted: hearsay has another generation of it than at the last decision.
	hasRestarted bool
	// isRefused: it is not admitted with its present Meta and versions. A member then stays, with its earlier ones.
	isRefused bool
	// hasNewMeta: it has admitted Meta that the program has not seen.
	hasNewMeta bool
	// hasReprieve: it is dead for hearsay, but a member has found its TCP port open, or this node has just been stalled and
	// may have missed such a report. A reprieve lasts about as long as a suspicion of the original.
	hasReprieve bool
}

// question is whether the process with an ID answers a Ping of the original. Each rival for its name needs a new answer.
type question struct {
	id, rival string
	// isSearch: if the process answers, the original joins it. The result is then in the facts, and the answer is always no.
	isSearch bool
}

// answer is the result of a question.
type answer uint8

const (
	answerOpen answer = iota // not asked, or the time still runs
	answerNo                 // silence for at least ProbeTimeout, or a closed port; a yes can still follow
	answerYes
)

// next returns the new standing of a process, apart from the contest for its name. ping is the answer to its Ping or search.
func (s standing) next(f facts, ping answer) standing {
	wasMember := s.isMember()
	isGoneForHearsay := f.hearsay == hearsayDead || f.hearsay == hearsayLeft
	// If a killed member is back as plain memberlist, the original's verdict can overtake the news of its return.
	mayBeBack := wasMember && f.hearsay == hearsayDead
	isListed := f.original == originalListed || f.original == originalDropped && mayBeBack

	switch {
	case f.isSelf && f.original != originalListed:
		return standingAbsent
	case f.isRefused && !wasMember:
		return standingRefused
	case f.isSelf, f.hearsay == hearsayLive:
		return standingLive
	case isListed && (f.isPlain || !isGoneForHearsay):
		return standingLive
	case wasMember && f.hearsay == hearsayPartial, f.original == originalMet && !isGoneForHearsay:
		return standingAwaited
	case wasMember && f.hasReprieve:
		return standingReprieved
	case !isListed && mayBeBack && f.inModeBoth && ping == answerOpen:
		return standingSought
	case !isListed:
		return standingAbsent

	// The protocols disagree: the process has gone for hearsay, and the original lists it.
	case ping == answerYes:
		return standingAnswering
	case ping == answerOpen && wasMember:
		return standingDoubted
	default:
		return standingSilent
	}
}

// process is one of those that claim a name.
type process struct {
	id  string
	was standing // before the decision
	facts
}

// event is the call that the program's EventDelegate gets.
type event uint8

const (
	eventNone event = iota
	eventJoin
	eventUpdate
	eventLeave
)

// decision is the new state of a name, and what the node must do about it.
type decision struct {
	standings map[string]standing // by ID
	holder    string              // the ID of the member, or ""
	event     event
	// questions are those that need an answer, or keep theirs. The node forgets all others.
	questions []question
	// conflicts each name a holder and a rival that both run.
	conflicts []question
}

// decide decides about one name. answers has an entry for each question of the last decision.
func decide(processes []process, answers map[question]answer) decision {
	d := decision{standings: map[string]standing{}}
	var before, holder process
	for _, p := range processes {
		if p.was == standingOusted && p.hasRestarted {
			p.was = standingRival
		}
		if p.was.isMember() {
			before = p
		}
		ping := question{id: p.id, isSearch: p.original == originalUnknown}
		now := p.was.next(p.facts, answers[ping])
		d.standings[p.id] = now
		if now.dependsOnPing() {
			d.questions = append(d.questions, ping)
		}
		switch {
		case !now.isMember():
		case holder.id == "":
			holder = p
		default:
			winner, loser := d.contest(holder, p, answers)
			holder = winner
			d.standings[loser.id] = standingRival
			if loser.was == standingOusted || loser.was.isMember() && winner.was != standingOusted {
				d.standings[loser.id] = standingOusted
			}
		}
	}

	d.holder = holder.id
	switch {
	case before.id == "" && holder.id != "":
		d.event = eventJoin
	case before.id != "" && holder.id == "":
		d.event = eventLeave
	case before.id != holder.id, holder.hasNewMeta:
		d.event = eventUpdate
	}
	return d
}

// contest decides between two processes that could both hold a name. This node always keeps its own. Another member
// keeps it unless it is silent, as after a restart at a new address.
func (d *decision) contest(holder, rival process, answers map[question]answer) (winner, loser process) {
	if rival.isSelf || rival.was.isMember() && !holder.isSelf {
		holder, rival = rival, holder
	}
	ask := func(p, other process) answer {
		if p.isSelf {
			return answerYes
		}
		q := question{id: p.id, rival: other.id}
		d.questions = append(d.questions, q)
		return answers[q]
	}

	// A new process that is up need not answer: Pings from all members would swamp it during its Join.
	mustAnswer := !rival.isUp || wasAsked(rival.id, answers)
	if mustAnswer && ask(rival, holder) != answerYes {
		return holder, rival
	}
	if rival.was == standingOusted && !holder.isSelf && ask(rival, holder) == answerYes {
		return rival, holder
	}
	switch ask(holder, rival) {
	case answerNo:
		return rival, holder
	case answerYes:
		if ask(rival, holder) == answerYes {
			d.conflicts = append(d.conflicts, question{id: holder.id, rival: rival.id})
		}
	}
	return holder, rival
}

// wasAsked reports whether the last decision had a question about a process.
func wasAsked(id string, answers map[question]answer) bool {
	for q := range answers {
		if q.id == id {
			return true
		}
	}
	return false
}
