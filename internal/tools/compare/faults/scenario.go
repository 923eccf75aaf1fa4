package main

import (
	"flag"
	"fmt"
	"time"
)

// scenario is something that happens to a cluster. Its fields are its parameters.
type scenario interface {
	name() string
	// declare binds the parameters to flags.
	declare(*parameters)
	// run forms the cluster, applies the fault, and waits for its effects. It does not change the scenario.
	run(*cluster)
}

type catalogueEntry struct {
	scenario
	description string
}

// catalogue returns all scenarios, with the default values of their parameters.
func catalogue() []catalogueEntry {
	short, long := once(6*time.Second), once(2*time.Minute)
	return []catalogueEntry{
		{&idle{length: 2 * time.Minute}, "nothing happens"},
		{&join{}, "a member joins"},
		{&leave{}, "a member leaves"},
		{&crash{members: 1, how: silent}, "hosts go silent"},
		{&crash{members: 1, how: killed}, "processes end, and their hosts report closed ports"},
		{&growth{starts: 30, length: time.Second}, "a host goes silent while new members start"},
		{&slowCrash{length: 6 * time.Second, gap: 20 * time.Second}, "a member pauses, and later its host goes silent"},
		{&stalls{kind: paused, members: 1, schedule: short}, "processes stand still"},
		{&stalls{kind: blocked, members: 1, schedule: short}, "processes neither send nor receive, while their timers run"},
		{twentyPauses(), "members take turns at pauses of different lengths"},
		{twentyOutages(), "members take turns at outages of different lengths"},
		{&partition{members: 1, schedule: short}, "members are cut off from the others"},
		{&blip{short}, "all packets are lost"},
		{&lossyMember{direction: inbound, loss: 0.8, schedule: long}, "packets to one member are lost"},
		{&lossyMember{direction: outbound, loss: 0.8, schedule: long}, "packets from one member are lost"},
		{&lossyNetwork{loss: 0.3, length: 2 * time.Minute}, "all links lose packets, and then a host goes silent"},
		{&farLinks{roundTrip: 600 * time.Millisecond}, "links are long, and a distant host goes silent"},
		{&bufferbloat{members: 1, delay: 3 * time.Second, length: 30 * time.Second}, "the queues of uplinks fill and empty"},
		{&nat{timeout: 30 * time.Second, length: 3 * time.Minute}, "a member receives only from those to which it has sent lately"},
		{&reject{length: 2 * time.Second}, "the firewall of a running member reports a closed port"},
	}
}

// arguments returns the command line that runs a scenario.
func arguments(s scenario, size int) string {
	text := fmt.Sprintf("%s -n=%d", s.name(), size)
	p := newParameters()
	s.declare(p)
	p.VisitAll(func(f *flag.Flag) { text += fmt.Sprintf(" -%s=%s", f.Name, f.Value) })
	return text
}

// schedule says how long and how often a fault occurs.
type schedule struct {
	length, gap time.Duration
	times       int
}

func once(length time.Duration) schedule { return schedule{length: length, times: 1} }

func (s *schedule) declare(p *parameters) {
	p.length(&s.length)
	p.duration(&s.gap, "gap", 0, "the time between two occurrences")
	p.count(&s.times, "times", 1, "how often it occurs")
}

// repeat calls occur, which must take s.length, with the gaps in between.
func (s schedule) repeat(occur func()) {
	for i := range s.times {
		if i > 0 {
			time.Sleep(s.gap)
		}
		occur()
	}
}
