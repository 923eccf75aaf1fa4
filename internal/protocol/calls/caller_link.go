package calls

// This file detects that the direct link to a live member is missing, for example because of a firewall. Calls to that member
// then fail early, with a clear error.
//
// A silent member gets greetings, which are small probes, in place of the messages of calls (Caller.send). If it answers no
// greeting, the caller asks other members to probe it. If such an indirect probe succeeds both before and after a series of
// unanswered greetings, then neither a crash, nor a pause, nor packet loss explains the silence.

const (
	// missedGreetings is the length of that series, which is sent within one probe interval. If a fifth of all datagrams is
	// lost, a working link fails the series once in ten million times.
	missedGreetings = 16
	// maxSilentPeers is the number of silent members above which this node may itself be the cause: it is overloaded, or
	// waits for many handshakes. The budget of indirect probes covers this many members, twice in each probe interval.
	maxSilentPeers = 8
	// linkCheckPauseIntervals is for how many probe intervals a node with too many silent members declares no link missing, and
	// spares other members the indirect probes. The pause is long because the last handshakes of a mass start have timed out
	// and backed off.
	linkCheckPauseIntervals = 60
)

// link is the progress of the check for one member. Each direct reply resets it to the zero value.
type link struct {
	// askAt is the time of the next request for an indirect probe, or 0 before the first greeting.
	askAt Instant
	// isReachedByOthers is set once an indirect probe has succeeded.
	isReachedByOthers bool
	// missed counts the greetings that were sent since isReachedByOthers was set.
	missed int
	// missingUntil is the time before which the link counts as missing, so that new calls end at once.
	missingUntil Instant
}

// isSilent reports whether the member has been greeted, and has not replied.
func (l *link) isSilent() bool { return l.askAt != 0 }

// isUnderTest reports whether the series of greetings is in progress. They then follow each other without backoff.
func (l *link) isUnderTest() bool { return l.isReachedByOthers && l.missed < missedGreetings }

// noteGreeting notes that a member gets a greeting, and reports whether to request an indirect probe too.
func (c *Caller) noteGreeting(now Instant, l *link) (asksOthers bool) {
	if l.isReachedByOthers {
		l.missed++
		if l.missed == missedGreetings {
			l.askAt = now
		}
	}
	isFirstGreeting := !l.isSilent()
	isAllowed := c.indirectProbes < 2*maxSilentPeers && now >= c.linkChecksPausedUntil
	asksOthers = !isFirstGreeting && now >= l.askAt && isAllowed
	if asksOthers {
		c.indirectProbes++
	}
	if asksOthers || isFirstGreeting {
		l.askAt = now.Add(c.cfg.ProbeInterval / 2)
	}
	return asksOthers
}

// Witnessed handles the news that another member has reached a process, with the indirect probe that Outgoing.AsksOthers
// requested. The first success starts the series of greetings, and a success after the series ends the calls. A call that the
// receiver has accepted waits for its deadline, if it has one, because its response may still be fetched.
func (c *Caller) Witnessed(now Instant, process Process) {
	p := c.peer(process)
	if p == nil || !p.link.isSilent() {
		return
	}
	if !p.link.isReachedByOthers {
		c.repeatGreetings(p)
	}
	p.link.isReachedByOthers = true
	if p.link.isUnderTest() || now < c.linkChecksPausedUntil {
		return
	}
	p.link.missingUntil = now.Add(c.cfg.ProbeInterval)
	for d := range p.deliveries {
		if !d.isAccepted || d.call.deadline == never {
			c.end(d, Silent, nil)
		}
	}
}
