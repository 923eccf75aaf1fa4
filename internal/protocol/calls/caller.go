package calls

import (
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// This file starts and ends calls. Package membership drives the Caller: it calls Start for each new call, Answered for each
// reply (caller_replies.go), Step to send (caller_transmit.go), and Sweep once per probe interval.
//
// The Caller has a peer for each receiver, and in the peer a lane (a queue) for each method. A delivery is one call at one
// receiver, and an exchange is a message of a delivery that awaits its reply. doc.go defines the other terms.

// CallerConfig configures a Caller.
type CallerConfig struct {
	// ID is the node ID of the caller.
	ID string
	// ProbeInterval is the node's setting of that name, and the unit of most timeouts.
	ProbeInterval time.Duration
	// FragmentBytes is the maximum size of a request fragment.
	FragmentBytes int
	// HasStreams is set if the transport sends runs of fragments on streams, as QUIC does. The transport then retransmits
	// them by itself, and small messages overtake them.
	HasStreams bool
	// IsReliable, if set, reports whether the present route to a process is a reliable transport, such as TCP, that carries
	// envelopes of WholeEnvelopeBytes.
	IsReliable func(Process) bool
	// UrgentMethods lists the methods whose calls never wait behind calls of other methods.
	UrgentMethods []uint32
	// Reach reports whether messages can be sent to a process.
	Reach func(Process) Reach
	// RoundTrip returns the mean round-trip time (RTT) to members, or 0 if it is unknown.
	RoundTrip func() time.Duration
	// MinTimeout, if set, returns the least time between two transmissions of a call to a method.
	MinTimeout func(method uint32) time.Duration
	// Measured, if set, receives a lower and an upper bound of each round-trip time, without the time of the handler. Runs of
	// several fragments are left out, because they wait in queues.
	Measured func(p Process, least, most time.Duration)
}

// CallerStats are the counters of a Caller. A call counts once for each receiver.
type CallerStats struct {
	// Started counts all calls.
	Started uint64
	// Failed counts the calls that ended with another outcome than Done.
	Failed uint64
	// Repeated counts retransmission timeouts, and unfragmented large requests that were lost.
	Repeated uint64
	// Open is the number of calls in progress.
	Open int
}

// Caller is the client side of the RPC protocol. It retransmits until a call has a result for each receiver.
type Caller struct {
	cfg CallerConfig
	// Out holds the messages to send. The driver must drain it.
	Out []Outgoing
	// Requests holds the node's calls to itself. The driver must drain it, and answer each with AnswerOwn.
	Requests []*Request
	// Over holds the finished calls. The driver must drain it.
	Over []*Call
	// Stats is for the driver to read.
	Stats CallerStats

	// lastNumber is the Number of the latest call, or 0.
	lastNumber uint64
	// fragmentCost is the number of bytes that a full fragment takes of a congestion window, including overhead.
	fragmentCost int
	// peers holds the recently called processes by Process.Key.
	peers map[uint64]*peer
	// peerList holds the peers in the order of their creation, so that iteration is deterministic. A peer that a restart has
	// replaced in peers stays here until Sweep removes it.
	peerList []*peer
	// paced has the peers that pacing holds back until their path.sendAt.
	paced []*peer
	// withArrivals has the peers with new calls, which the next Step admits or refuses.
	withArrivals []*peer
	// urgent has the peers that may have calls of UrgentMethods to send.
	urgent []*peer
	// overloaded has the refused calls that will shortly end as Overloaded, the earliest first (caller_load.go).
	overloaded []overloadedCall
	// releases has the fetched responses that receivers must still be told to free, the earliest first (caller_release.go).
	releases []release
	// shared is the shared congestion window of the first tier, in which every peer begins (congestion_tiers.go).
	shared sharedWindow
	// sent counts all transmissions, and so gives each its exchange.sendOrder.
	sent uint64
	// progress records the latest reply from any member, for loss detection.
	progress ackProgress
	// timers has the exchanges that wait for a timeout or the end of a pause.
	timers timerHeap

	// piped has the peers with unfragmented large requests in transit (whole_request.go).
	piped []*peer
	// pipedBytes is the size of the requests in transit to the responsive peers in piped.
	pipedBytes int
	// pipedDelay is the mean time that the bytes of pipedBytes take to pass, as far as it is known.
	pipedDelay time.Duration
	// awaitingPipe has the peers that wait for pipedBytes to fall below maxPipedBytes, the longest-waiting first.
	awaitingPipe []*peer

	// indirectProbes counts the requests for indirect probes since the last Sweep (caller_link.go).
	indirectProbes int
	// linkChecksPausedUntil is the time before which no link counts as blocked. Sweep sets it when so many members are silent
	// that the fault probably lies with this node.
	linkChecksPausedUntil Instant
}

// NewCaller returns a caller without calls.
func NewCaller(cfg CallerConfig) *Caller {
	return &Caller{cfg: cfg, fragmentCost: cfg.FragmentBytes + datagramOverhead, peers: make(map[uint64]*peer)}
}

// Start begins a call to the targets, which must be distinct. It retains the request, which must not exceed MaxBytes.
//
// The deadline is sent to the receivers. Call Cancel when it expires: otherwise the call ends up to one
// probe interval late.
func (c *Caller) Start(now Instant, method uint32, request []byte, deadline Instant, targets []Target) *Call {
	if len(c.peerList) == 0 { // the network may have changed since the last call
		c.shared = newSharedWindow(c.fragmentCost, c.cfg.ProbeInterval, c.cfg.RoundTrip())
	}
	c.lastNumber++
	call := newCall(len(targets))
	call.Number = c.lastNumber
	call.Method = method
	call.StartedAt = now
	call.request.body = request
	call.deadline = deadline
	if len(targets) == 0 {
		c.Over = append(c.Over, call)
	}
	c.Stats.Started += uint64(len(targets))
	c.Stats.Open += len(targets)
	for i, t := range targets {
		d := &call.deliveries[i]
		d.call = call
		d.result = &call.Results[i]
		d.result.Member = t.Member
		switch {
		case t.Refusal != Open:
			c.end(d, t.Refusal, nil)
		case t.IsSelf: // exempt from slots and MaxRunning, so that a handler can call its own node without deadlock
			d.result.MayHaveRun = true
			d.localRequest = &Request{
				Caller: c.cfg.ID, Method: method, Payload: slices.Clone(request), Deadline: deadline,
				Number: call.Number, local: d,
			}
			c.Requests = append(c.Requests, d.localRequest)
		default:
			c.enqueue(now, d, t.Process)
		}
	}
	return call
}

// enqueue attaches a new delivery to the peer of its receiver, or ends it if that peer is known to take no calls.
func (c *Caller) enqueue(now Instant, d *delivery, to Process) {
	p := c.peer(to)
	if p == nil {
		p = c.addPeer(now, to)
	}
	d.peer = p
	p.usedAt = now
	p.pending++
	switch {
	case p.refusal != Open:
		// The peer takes no more calls. The outcome Open stands for "no refusal".
		c.end(d, p.refusal, nil)
	case now < p.link.missingUntil:
		// The member is alive, but the direct link to it was lately found to be blocked (caller_link.go).
		c.end(d, Silent, nil)
	default:
		p.arrivals = append(p.arrivals, d)
		if len(p.arrivals) == 1 {
			c.withArrivals = append(c.withArrivals, p)
		}
	}
}

// addPeer creates the state for a process, and ends the calls to the member's previous process.
func (c *Caller) addPeer(now Instant, process Process) *peer {
	if previous := c.peers[process.Key]; previous != nil {
		c.endAll(previous, Gone)
	}
	p := &peer{
		Process:     process,
		silentSince: never,
		shared:      &c.shared,
		slots:       slotTable{limit: initialSlots},
		path:        newPath(now, c.fragmentCost, c.cfg.RoundTrip()),
	}
	c.peers[process.Key] = p
	c.peerList = append(c.peerList, p)
	return p
}

// peer returns the state for a process, or nil.
func (c *Caller) peer(process Process) *peer {
	if p := c.peers[process.Key]; p != nil && p.Process == process {
		return p
	}
	return nil
}

// Cancel ends a call at the receivers that have not answered.
func (c *Caller) Cancel(now Instant, call *Call) {
	for i := range call.deliveries {
		c.giveUp(now, &call.deliveries[i])
	}
}

// AnswerOwn is the equivalent of Receiver.Answer for a node's call to itself.
func (c *Caller) AnswerOwn(now Instant, request *Request, response []byte, hasFailed bool) {
	switch {
	case request.local.isOver():
		// The call was canceled while its handler ran.
	case now >= request.Deadline:
		c.end(request.local, Canceled, nil)
	case hasFailed:
		request.local.result.Code = request.Code
		c.end(request.local, Failed, response)
	default:
		c.end(request.local, Done, response)
	}
}

// Check ends the calls to a member if it is gone or unroutable. Call it when the member's record has changed.
func (c *Caller) Check(key uint64) {
	p := c.peers[key]
	if p == nil || p.pending == 0 {
		return
	}
	reach := c.checkReach(p)
	if reach != Lingering {
		return
	}
	// The member has left, and replies only for a short while. So ask for its responses now.
	for d := range p.deliveries {
		if len(d.exchanges) > 0 && d.exchanges[0].state == paused {
			// The exchange was waiting before its next poll or retry.
			c.requeue(d.exchanges[0])
		}
	}
}

// Awaits reports whether a call to a process is open.
func (c *Caller) Awaits(process Process) bool {
	p := c.peer(process)
	return p != nil && p.pending > 0
}

// Renewed ends as Lost all calls whose request was sent, even in part. Call it when the node's generation changes:
// receivers suppress duplicates per generation, so a retransmission could run a handler twice.
func (c *Caller) Renewed() {
	for _, p := range c.peerList {
		for _, d := range p.slots.calls {
			if d != nil && d.isSent {
				c.end(d, Lost, nil)
			}
		}
	}
}

// checkReach returns whether messages can be sent to a peer, and ends its calls if it is gone or unroutable.
func (c *Caller) checkReach(p *peer) Reach {
	reach := c.cfg.Reach(p.Process)
	switch reach {
	case Ended:
		c.endAll(p, Gone)
	case Unroutable:
		c.endAll(p, NoRoute)
	case Lingering:
		c.refuse(p, Gone)
	}
	return reach
}

func (c *Caller) endAll(p *peer, outcome Outcome) {
	for d := range p.deliveries {
		c.end(d, outcome, nil)
	}
}

// refuse handles a peer that takes no more calls. It ends each call whose last request fragment is unsent, and makes all future
// calls end at once. The other calls stay open, because their handlers may be running.
func (c *Caller) refuse(p *peer, outcome Outcome) {
	if p.refusal != Open {
		return
	}
	p.refusal = outcome
	for d := range p.deliveries {
		if !d.result.MayHaveRun {
			c.end(d, outcome, nil)
		}
	}
}

// end sets the result of a delivery and frees its slot, unless it has already ended.
func (c *Caller) end(d *delivery, outcome Outcome, payload []byte) {
	if d.isOver() {
		return
	}
	d.result.Outcome = outcome
	d.result.Payload = payload
	if outcome == NoHandler || outcome == Leaving {
		d.result.MayHaveRun = false
	}
	isGivenUp := outcome == Canceled || outcome == Silent || outcome == Lost
	if d.localRequest != nil && isGivenUp {
		d.localRequest.abandon()
	}
	if p := d.peer; p != nil {
		p.pending--
		d.result.HasNoLink = isGivenUp && p.link.isReachedByOthers
		abandonsRequest := d.isSent && isGivenUp
		abandonsResponse := d.phase == fetchingRest && outcome != Done && outcome != Failed
		if abandonsRequest || abandonsResponse {
			c.sendOver(p, d.slot, d.call.Number)
		}
		if d.lane != nil {
			c.leaveLane(d)
		}
	}
	c.Stats.Open--
	if outcome != Done {
		c.Stats.Failed++
	}
	d.call.pending--
	if d.call.pending == 0 {
		d.call.request = content{}
		c.Over = append(c.Over, d.call)
	}
}

// leaveLane frees the exchanges and the slot of a finished delivery, and takes it out of its lane's counts.
func (c *Caller) leaveLane(d *delivery) {
	d.lane.pending--
	if d.hasSlot {
		// Entering the same phase with no fragments closes all exchanges.
		c.enterPhase(d, d.phase, 0, 0)
		d.setDeferred(false)
		d.setPushTime(0)
		d.peer.slots.release(d)
		d.response = reassembly{}
		d.lane.started--
		if !d.isAccepted {
			d.lane.unaccepted--
		}
	}
	c.schedule(d.peer)
}

// sendOver tells a receiver that a call is over, so that it can cancel the handler and free the response.
func (c *Caller) sendOver(p *peer, slot uint32, number uint64) {
	over := hearsayv1.AppMessage{Number: number, Receiver: p.Nonce, Slot: slot, IsOver: true}
	c.Out = append(c.Out, Outgoing{To: p.Process, Message: over})
}

// enterPhase closes all exchanges of a delivery, and starts a phase that transfers the fragments in [next, end).
func (c *Caller) enterPhase(d *delivery, phase phase, next, end uint32) {
	for len(d.exchanges) > 0 {
		c.close(d.exchanges[0])
	}
	if d.next < d.end {
		d.lane.removeTransfer(d)
	}
	d.phase = phase
	d.next = next
	d.end = end
	if next < end {
		d.lane.addTransfer(d)
		c.schedule(d.peer)
	}
}

// Sweep ends the calls that have timed out, and removes idle peers. Call it once per probe interval.
func (c *Caller) Sweep(now Instant) {
	idleCutoff := now.Add(-idleTimeoutIntervals * c.cfg.ProbeInterval)
	silentPeers := 0
	c.indirectProbes = 0
	c.peerList = slices.DeleteFunc(c.peerList, func(p *peer) bool {
		c.sweepPeer(now, p, idleCutoff)
		if p.link.isSilent() {
			silentPeers++
		}
		isIdle := p.usedAt <= idleCutoff
		if isIdle && c.peers[p.Key] == p {
			delete(c.peers, p.Key)
		}
		if isIdle {
			p.shared.unschedule(p)
		}
		return isIdle
	})
	if silentPeers > maxSilentPeers {
		c.linkChecksPausedUntil = now.Add(linkCheckPauseIntervals * c.cfg.ProbeInterval)
	}
	if len(c.peerList) == 0 { // an idle caller gives the memory of its queues back
		c.peerList = nil
		for w := &c.shared; w != nil; w = w.below {
			w.sendQueue = nil
			w.timely = timelyReply{}
		}
		c.paced = nil
		c.piped = nil
		c.awaitingPipe = nil
		c.timers = nil
	}
}

// sweepPeer ends the calls to a peer that have timed out, and resets the state that has not been used since idleCutoff.
func (c *Caller) sweepPeer(now Instant, p *peer, idleCutoff Instant) {
	if p.pending == 0 {
		p.silentSince = never
	} else {
		p.usedAt = now
		c.checkReach(p)
	}
	if now.Sub(p.usedAt) > 2*c.cfg.ProbeInterval {
		p.link = link{}
	}
	for d := range p.deliveries {
		switch {
		case now >= d.call.deadline:
			c.giveUp(now, d)
		case d.call.deadline == never && d.isUnansweredSince(idleCutoff):
			c.end(d, Silent, nil)
		}
	}
	p.pruneLanes(idleCutoff)
	// The congestion window (p.path) has long carried at most one fragment at a time, so its size is out of date.
	if p.path.loadedAt <= idleCutoff {
		p.path.restart(now)
	}
}

// isUnansweredSince reports whether the delivery has waited since cutoff for any reply from its receiver, or for the reply to
// one particular exchange.
func (d *delivery) isUnansweredSince(cutoff Instant) bool {
	if max(d.peer.silentSince, d.call.StartedAt) <= cutoff {
		return true
	}
	return slices.ContainsFunc(d.exchanges, func(x *exchange) bool { return x.attempts > 0 && x.first.at <= cutoff })
}
