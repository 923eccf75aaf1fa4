//go:build linux

package serftrial

import (
	"fmt"
	"regexp"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/serftrial/control"
)

// A process runs from the return of its Join until its kill or its call of Leave. A report that its
// member has failed or left is false in all this time, with one exception. If the member has been
// killed, the true report about that can cross the news of its return. No detector can avoid this,
// and the baseline does not. So these reports are counted apart for a short time after the Join.
const (
	// crossingOfHearsay applies if the reporting and the killed process both have the bridge.
	crossingOfHearsay = 100 * time.Millisecond
	// crossingOfMemberlist applies where memberlist decides, whose gossip needs several rounds.
	crossingOfMemberlist = time.Second
)

// deliveryTime is the time that a user event gets to arrive. It is too short for the periodic
// exchange of state, which would hide most losses.
const deliveryTime = 5 * time.Second

// unreadablePacket matches what memberlist logs about a datagram that is not its own.
var unreadablePacket = regexp.MustCompile(`(?i)^\[(ERR|WARN)\w*\] memberlist: .*(crypt|packet|checksum|label|decode|msg type)`)

// span is a time from its first instant to before its second, in nanoseconds since 1970.
type span struct{ from, to int64 }

func (s span) has(at int64) bool { return s.from <= at && at < s.to }

func running(p *Process) span { return span{p.Joined, p.Stopped} }

// findings is what the reports of stopped processes say about a time.
type findings struct {
	// falseReports say that a running member has failed or left.
	falseReports []string
	// crossedReports tell of a kill just after the member has returned.
	crossedReports []string
	// failedLeaves say that a member has failed, although it has left gracefully.
	failedLeaves []string
	// unreadable are the lines in which plain members complain of a datagram.
	unreadable []string
	// A delivery is due at each other process that runs from the sending of a user event until
	// deliveryTime later. It is lost if it has not happened by then.
	due, lost int
}

// add examines what the processes of a closed cluster have reported during a time.
func (f *findings) add(history []*Process, during span) {
	sent := map[*Process][]control.Report{}
	for _, p := range history {
		for _, report := range p.Reports() {
			switch {
			case !during.has(report.At):
			case report.Kind == control.Sent:
				sent[p] = append(sent[p], report)
			case report.Kind == control.Failed || report.Kind == control.Left:
				f.addDeparture(history, p, report)
			case report.Kind == control.Logged && p.Mode == Plain && unreadablePacket.MatchString(report.Text):
				f.unreadable = append(f.unreadable, fmt.Sprint(clock(report.At), " ", p, " ", report.Text))
			}
		}
	}
	for _, receiver := range history {
		f.addDeliveries(sent, receiver)
	}
}

// addDeparture judges the report that a member has failed or left.
func (f *findings) addDeparture(history []*Process, observer *Process, report control.Report) {
	var subject, previous *Process // the member's last two processes that had joined by then
	for _, p := range history {
		if p.Name == report.Member && p.Joined <= report.At {
			subject, previous = p, subject
		}
	}
	if subject == nil {
		return
	}
	age := time.Duration(report.At - subject.Joined)
	text := fmt.Sprintf("%s %v reports %v as %s, %v after its Join", clock(report.At), observer, subject, report.Kind, age.Round(time.Millisecond))
	switch isRunning := running(subject).has(report.At); {
	case isRunning && age < crossingTime(observer, previous):
		f.crossedReports = append(f.crossedReports, text)
	case isRunning:
		f.falseReports = append(f.falseReports, text)
	case subject.HasLeft && report.Kind == control.Failed:
		f.failedLeaves = append(f.failedLeaves, text)
	}
}

func crossingTime(observer, previous *Process) time.Duration {
	switch {
	case previous == nil || previous.HasLeft:
		return 0
	case observer.Mode == Plain || previous.Mode == Plain:
		return crossingOfMemberlist
	}
	return crossingOfHearsay
}

func (f *findings) addDeliveries(sent map[*Process][]control.Report, receiver *Process) {
	received := map[string]int64{}
	for _, report := range receiver.Reports() {
		if _, isRepeated := received[report.Text]; report.Kind == control.Received && !isRepeated {
			received[report.Text] = report.At
		}
	}
	for sender, events := range sent {
		for _, event := range events {
			deadline := event.At + int64(deliveryTime)
			if sender == receiver || !running(receiver).has(event.At) || !running(receiver).has(deadline) {
				continue
			}
			f.due++
			if at, ok := received[event.Text]; !ok || at > deadline {
				f.lost++
			}
		}
	}
}

func (f *findings) lostPercent() float64 { return 100 * float64(f.lost) / float64(f.due) }
