package scenario

import (
	"math/rand/v2"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/internal/sim/fault"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// swarms returns the scenario whose options and faults are random. After the faults,
// everything is repaired and the cluster must converge.
func swarms() []Scenario {
	return []Scenario{{
		Name: "swarm", Summary: "random options and random faults; then all faults end and the cluster must converge",
		Nodes: 32, MinNodes: 2,
		Params: []Param{
			{Name: "chaos", Default: time.Minute, Min: time.Second, Help: "time during which faults begin"},
			{Name: "faults", Default: 12, Min: 0, Help: "average number of faults"},
			{Name: "hosts", Default: 2, Min: 0, Help: "average number of faults of hosts and their addresses"},
			{Name: "small", Default: true, Help: "also choose a random size, up to the given one"},
		},
		Plan: swarm,
	}}
}

// swarmBuilder draws a random plan.
type swarmBuilder struct {
	*rand.Rand
	plan  *Plan
	nodes int
	// end is the end of the chaos.
	end time.Duration
	// settling is the time in which flap suppression may show a member as suspect after the last
	// of several faults of its host.
	settling time.Duration
}

func swarm(p *Plan, a Args) {
	b := swarmBuilder{Rand: a.Rand(4), plan: p, nodes: a.Nodes}
	if a.Bool("small") {
		b.nodes = 2 + b.IntN(a.Nodes-1)
		p.Options.Nodes = b.nodes
	}
	b.options()
	b.end = p.Options.StartSpread + a.Duration("chaos")
	for range draw.Count(b.Rand, float64(a.Int("faults"))) {
		at := draw.Below(b.Rand, b.end)
		p.at(at, b.fault(at))
	}
	b.Rand = a.Rand(7)
	b.features()
	b.Rand = a.Rand(13)
	for range draw.Count(b.Rand, float64(a.Int("hosts"))) {
		b.hostFault(draw.Below(b.Rand, b.end))
		b.settling = 5 * time.Minute
	}
	b.Rand = a.Rand(17)
	b.calls()
	b.Rand = a.Rand(19)
	b.zones()
	b.repair()
}

func (b *swarmBuilder) options() {
	o := &b.plan.Options
	o.SeedNodes = min(b.nodes, 1+b.IntN(3))
	o.StartSpread = draw.One(b.Rand, 0, time.Second, 10*time.Second)
	o.DatagramBudget = draw.One(b.Rand, 0, 0, 320, 512, 1160, 8192)
	o.InboxSlots = draw.One(b.Rand, 0, 0, 64)
	o.Streams = b.IntN(4) == 0
	if o.Streams {
		o.Handshake.Duration = draw.One(b.Rand, 0, time.Millisecond, 50*time.Millisecond)
	}
	o.Unreachable = b.IntN(2) == 0
	o.Link = b.link()
}

// link draws a link that loses at most a tenth of the datagrams.
func (b *swarmBuilder) link() memory.Link {
	link := memory.Link{
		Latency: draw.One(b.Rand, 50*time.Microsecond, time.Millisecond, 20*time.Millisecond),
		Jitter:  draw.One(b.Rand, memory.JitterUniform, memory.JitterExponential),
		Loss:    draw.One(b.Rand, 0, 0, 0.01, 0.1),
	}
	link.Spread = time.Duration(b.Float64() * 2 * float64(link.Latency))
	link.Duplicate = draw.One(b.Rand, 0, 0, 0.05)
	return link
}

// some selects one or more nodes, mostly few.
func (b *swarmBuilder) some() string {
	count := min(b.nodes, 1+draw.Count(b.Rand, float64(b.nodes)/16))
	ids := make([]string, count)
	for i, index := range b.Perm(b.nodes)[:count] {
		ids[i] = nodeID(index, b.nodes)
	}
	return strings.Join(ids, ",")
}

// duration draws the duration of a fault: 5 s on average, at most the whole chaos.
func (b *swarmBuilder) duration() time.Duration {
	return min(draw.Around(b.Rand, 5*time.Second), b.end)
}

// startOptions draws how processes start. They move with a probability of 1/moved.
func (b *swarmBuilder) startOptions(moved int) fault.StartOptions {
	return fault.StartOptions{Persisted: b.IntN(2) == 0, Moved: b.IntN(moved) == 0}
}

// fault draws a fault, and adds its end to the plan.
func (b *swarmBuilder) fault(at time.Duration) sim.Fault {
	nodes, d := b.some(), b.duration()
	switch b.IntN(18) {
	case 0:
		return fault.Crash(nodes)
	case 1:
		return fault.Start(nodes, b.startOptions(2))
	case 2, 3:
		return fault.Restart(nodes, d, b.startOptions(3))
	case 4:
		return fault.Leave(nodes)
	case 5:
		return fault.Pause(nodes, d)
	case 6:
		return fault.Block(nodes, d)
	case 7:
		b.plan.at(at+d, fault.Slow(nodes, 0))
		return fault.Slow(nodes, draw.Below(b.Rand, 300*time.Millisecond))
	case 8:
		return fault.Clock(nodes, fault.ClockChange{Jump: b.duration(), WallOffset: b.duration(), Rate: 0.5 + b.Float64()})
	case 9:
		return fault.Every(time.Millisecond+b.duration()/10, min(at+d, b.end), fault.Wake(nodes))
	case 10:
		return fault.Move(nodes)
	case 11:
		return fault.Update(nodes)
	case 12:
		b.plan.at(at+d, fault.SetLink(b.plan.Options.Link))
		return fault.SetLink(b.link())
	case 13:
		b.plan.at(at+d, fault.ResetNodeLinks(nodes))
		return fault.SetNodeLinks(nodes, fault.Direction{In: b.IntN(2) == 0, Out: b.IntN(2) == 0}, lossy(b.Float64()))
	case 14:
		return fault.Cut(nodes, b.some())
	case 15:
		b.plan.at(at+d, fault.Heal())
		return fault.Split(nodes)
	case 16:
		b.plan.at(at+d, fault.Release(nodes))
		return fault.Hold(nodes)
	default:
		b.plan.at(at/2, fault.Record())
		return fault.Replay(1 + b.IntN(100))
	}
}

// hostFault draws a fault of hosts. Half of them end during the chaos, and the others after it.
func (b *swarmBuilder) hostFault(at time.Duration) {
	nodes, d, isTaken := b.some(), 4*b.duration(), b.IntN(2) == 0
	if b.IntN(2) == 0 {
		b.plan.at(at+d, fault.RepairHosts(nodes))
	}
	f := fault.Renumber(nodes)
	switch b.IntN(9) {
	case 0, 1:
		f = fault.Misconfigure(nodes, isTaken)
	case 2:
		f = fault.Translate(nodes, fault.Translation{Mapped: isTaken, OtherPort: b.IntN(2) == 0})
	case 3:
		f = fault.Firewall(nodes)
	case 4:
		f = fault.Disconnect(nodes)
	case 5:
		other := nodeID(b.IntN(b.nodes), b.nodes)
		f = fault.ShareAddress(nodes, other)
		b.plan.at(at+d/2, fault.ClaimAddress(other))
	case 6:
		f = fault.Sleep(nodes, d)
	}
	b.plan.at(at, f)
}

// features draws observers, writes, quarantines and requests for convergence.
func (b *swarmBuilder) features() {
	p := b.plan
	if b.nodes >= 6 && b.IntN(4) == 0 {
		p.Options.Observers = 1 + b.IntN(b.nodes/4)
	}
	if b.IntN(3) == 0 {
		p.at(0, fault.Every(500*time.Millisecond, b.end, fault.WriteState(sim.GroupAll, b.Rand)))
		p.Expect = append(p.Expect, equalState())
	}
	for range draw.Count(b.Rand, 0.5) {
		at, d := draw.Below(b.Rand, b.end), b.duration()+time.Millisecond
		p.at(at, fault.Quarantine(b.some(), b.some(), d))
		p.at(at+d, fault.Wake(sim.GroupAll)) // ends the quarantine in time
	}
	for range draw.Count(b.Rand, 0.5) {
		p.at(draw.Below(b.Rand, b.end), fault.AwaitConverged(b.some()))
	}
}

// calls draws calls between the members.
func (b *swarmBuilder) calls() {
	if p := b.plan; b.IntN(3) == 0 {
		p.Options.Handler = fault.Echo
		p.at(0, fault.Every(time.Second, b.end, fault.RandomCall(sim.GroupAll, b.Rand)))
		p.Expect = append(p.Expect, callsOver())
	}
}

// zones draws zones for the nodes. The links between them are like all others.
func (b *swarmBuilder) zones() {
	names := draw.One(b.Rand, nil, nil, []string{"a", "b", "c"}, []string{"a", "a", "a", "b", ""})
	if names != nil {
		b.plan.Options.Prepare = func(n *sim.Node) { n.Configure(sim.Settings{Zone: names[n.Index()%len(names)]}) }
	}
}

// repair ends all faults and starts all nodes.
func (b *swarmBuilder) repair() {
	p := b.plan
	lossless := p.Options.Link
	lossless.Loss = 0
	// Some faults end after the chaos, and restarts may happen after it.
	last := b.end
	for _, entry := range p.Timeline {
		last = max(last, entry.At)
	}
	last += 30 * time.Second
	p.at(last, fault.All(fault.Recover(), fault.SetLink(lossless), fault.Heal(),
		fault.Start(sim.GroupAll, fault.StartOptions{}), fault.Mark("healed")))
	p.Length = last + maxHealTime(b.nodes) + 90*time.Second + b.settling
	p.Expect = append(p.Expect, agreed("healed"), uniqueIDs())
	p.endQuiet(10 * time.Second)
}
