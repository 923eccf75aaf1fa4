package partition

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// The tests use a probe interval of one second, an isolation limit of three intervals, and the members 1 and 2.
const second = records.Instant(time.Second)

type inputs []func(*Machine)

func (in inputs) run() *Machine {
	m := New(time.Second)
	for _, input := range in {
		input(&m)
	}
	return &m
}

func silent(m *Machine)                 { m.EndPeriod(Unanswered, 3) }
func answered(m *Machine)               { m.EndPeriod(Answered, 3) }
func inconclusive(m *Machine)           { m.EndPeriod(Inconclusive, 3) }
func outsider(m *Machine)               { m.Verify(0, 2, time.Second) }
func reconnect(m *Machine)              { m.EndIsolation(0, []records.Subject{{Key: 1}, {Key: 2}}) }
func confirm(key uint64) func(*Machine) { return func(m *Machine) { m.Confirm(key) } }

func isolate(m *Machine) {
	for range 3 {
		silent(m)
	}
}

func TestTransitions(t *testing.T) {
	allDead := func(m *Machine) { m.EndIsolation(0, nil) }
	allGone := func(m *Machine) { m.DropUnconfirmed(func(uint64) bool { return true }) }
	newProcess := func(m *Machine) { m.NoteNewProcess(1) }
	for _, tt := range []struct {
		name             string
		in               inputs
		want             phase
		showsFirstAsDead bool
	}{
		{"below the limit", inputs{silent, silent}, connected, false},
		{"at the limit", inputs{isolate}, isolated, true},
		{"an answer resets the count", inputs{silent, silent, answered, silent}, connected, false},
		{"a datagram resets the count", inputs{silent, (*Machine).NoteHeard, isolate}, connected, false},
		{"inconclusive does not count", inputs{silent, silent, inconclusive}, connected, false},
		{"inconclusive does not reset", inputs{silent, silent, inconclusive, silent}, isolated, true},
		{"outsider", inputs{isolate, outsider, silent}, verifying, true},
		{"all declared dead", inputs{isolate, outsider, allDead}, connected, false},
		{"heard while isolated", inputs{isolate, reconnect}, recovering, true},
		{"heard while verifying", inputs{isolate, outsider, reconnect}, recovering, true},
		{"a new process needs no evidence", inputs{isolate, newProcess, reconnect}, recovering, false},
		{"one confirmed", inputs{isolate, reconnect, confirm(1)}, recovering, false},
		{"all confirmed", inputs{isolate, reconnect, confirm(1), confirm(2)}, connected, false},
		{"all gone", inputs{isolate, reconnect, allGone}, connected, false},
		{"isolated again", inputs{isolate, reconnect, confirm(1), isolate}, isolated, true},
	} {
		m := tt.in.run()
		if m.phase != tt.want || m.ShowsAsDead(1) != tt.showsFirstAsDead {
			t.Errorf("%s: phase %d, dead %t; want %d, %t", tt.name, m.phase, m.ShowsAsDead(1), tt.want, tt.showsFirstAsDead)
		}
		if got := m.SpeaksForMajority(0); got != (tt.want == connected) {
			t.Errorf("%s: SpeaksForMajority = %t", tt.name, got)
		}
	}
}

func TestDeadlines(t *testing.T) {
	informant := func(m *Machine) { m.NoteInformant(second) }
	laterInformant := func(m *Machine) { m.NoteInformant(2 * second) }
	suspects := func(m *Machine) { m.NoteSilentMembers(2 * second) }
	lateAnswer := func(at records.Instant) func(*Machine) { return func(m *Machine) { m.NoteLateAnswer(at) } }
	minority := func(m *Machine) { m.NoteMinority(0) }
	trusts, speaks := (*Machine).TrustsTable, (*Machine).SpeaksForMajority
	for _, tt := range []struct {
		name  string
		in    inputs
		holds func(*Machine, records.Instant) bool
		from  records.Instant
	}{
		{"no informant", inputs{isolate, reconnect}, trusts, 4 * second},
		{"silent members postpone", inputs{isolate, reconnect, suspects}, trusts, 6 * second},
		{"late answers postpone only at first", inputs{isolate, reconnect, lateAnswer(4 * second), lateAnswer(5 * second)}, trusts, 8 * second},
		{"the first informant decides", inputs{isolate, reconnect, informant, suspects, laterInformant}, trusts, 3 * second},
		{"minority", inputs{minority}, speaks, 5 * second},
		{"minority outlasts isolation", inputs{minority, isolate, reconnect, confirm(1), confirm(2)}, speaks, 5 * second},
	} {
		if m := tt.in.run(); tt.holds(m, tt.from-1) || !tt.holds(m, tt.from) {
			t.Errorf("%s: the wait does not end at %v", tt.name, tt.from)
		}
	}
}

func TestVerify(t *testing.T) {
	for _, tt := range []struct {
		name    string
		members int
		at      records.Instant
		want    Step
	}{
		{"answers are not due", 2, second - 1, Wait},
		{"answers are due", 2, second, Declare},
		{"the result lasts an interval", 2, 2 * second, Declare},
		{"the result is outdated", 2, 2*second + 1, Probe},
		{"one burst", 512, second, Declare},
		{"two bursts", 513, second, Probe},
	} {
		m := inputs{isolate}.run()
		if got := m.Verify(0, tt.members, time.Second); got != Probe {
			t.Fatalf("%s: first step %d, want Probe", tt.name, got)
		}
		m.NextProbes(tt.members, 1)
		if got := m.Verify(tt.at, tt.members, time.Second); got != tt.want {
			t.Errorf("%s: step %d, want %d", tt.name, got, tt.want)
		}
	}
}

func TestCount(t *testing.T) {
	for _, tt := range []struct {
		count   Count
		missing int
		side    Side
	}{
		{Count{Answering: 3, Dead: 2, Expected: 5}, 2, Larger},
		{Count{Answering: 2, Dead: 2, Expected: 4}, 2, Half},
		{Count{Answering: 2, Suspect: 2, Dead: 1, Expected: 5}, 3, Smaller},
		{Count{Answering: 2, Suspect: 1, Dead: 4, Expected: 4}, 2, Half}, // most of the dead are replaced
		{Count{Answering: 6, Dead: 9, Expected: 5}, 0, Larger},           // all are replaced
		{Count{Answering: 2, Expected: 9}, 0, Larger},                    // the others have left
	} {
		if c := tt.count; c.Missing() != tt.missing || c.Side() != tt.side {
			t.Errorf("%+v: missing %d, side %d; want %d, %d", c, c.Missing(), c.Side(), tt.missing, tt.side)
		}
	}
}
