package calls

const (
	// missedGreetings is the number of greetings that must stay unanswered between two indirect acks. They are sent
	// within one probe interval. If a fifth of all datagrams is lost, that happens once in ten million times.
	missedGreetings = 16
	// maxSilentPeers is the number of silent members above which the node may itself be the cause: it is overloaded, or
	// waits for many handshakes. Each can ask others twice in a probe interval.
	maxSilentPeers = 8
	// patientPeriods is for how many probe intervals such a node then asks no others, which would add to their load, and
	// ends no call early. The last handshakes of a
	// crowd take longest, because they have timed out and backed off.
	patientPeriods = 60
)

// link tells a missing link to a member from a crash, a pause and packet loss. Its zero value is a member that replies.
// The caller asks others to probe a member that answers no greeting. If they reach it before and after a series of
// unanswered greetings, the link is missing.
type link struct {
	// askAt is the time of the next request for an indirect probe, or 0 before the first greeting.
	askAt Instant
	// isWitnessed: an indirect ack has arrived. missed counts the greetings since then.
	isWitnessed bool
	missed      int
	// New calls end at once before missingUntil.
	missingUntil Instant
}

// isInDoubt reports whether greetings should follow each other quickly.
func (l *link) isInDoubt() bool { return l.isWitnessed && l.missed < missedGreetings }

// noteGreeting notes that a peer gets a greeting, and reports whether others should probe it, too.
func (c *Caller) noteGreeting(now Instant, l *link) (asksOthers bool) {
	if l.isWitnessed {
		l.missed++
		if l.missed == missedGreetings {
			l.askAt = now
		}
	}
	asksOthers = l.askAt != 0 && now >= l.askAt && c.asked < 2*maxSilentPeers && now >= c.patientUntil
	if asksOthers {
		c.asked++
	}
	if asksOthers || l.askAt == 0 {
		l.askAt = now.Add(c.cfg.Period / 2)
	}
	return asksOthers
}

// Witnessed handles the ack of an indirect probe that was requested for Outgoing.AsksOthers. If the link is missing,
// it ends the calls, except those with a deadline that the receiver has taken: their response may still be fetched.
func (c *Caller) Witnessed(now Instant, process Process) {
	p := c.peer(process)
	if p == nil || p.link.askAt == 0 {
		return
	}
	if !p.link.isWitnessed {
		c.repeatGreetings(p)
	}
	p.link.isWitnessed = true
	if p.link.isInDoubt() || now < c.patientUntil {
		return
	}
	p.link.missingUntil = now.Add(c.cfg.Period)
	for d := range p.deliveries {
		if !d.isAccepted || d.call.deadline == never {
			c.end(d, Silent, nil)
		}
	}
}
