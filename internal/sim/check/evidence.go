package check

import (
	"fmt"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/transport"
)

// evidence: a node that declares a member dead has itself received answers since
// the first accusation. A node without a network therefore declares no deaths.
type evidence struct {
	suspicions perProcess[suspicions]
	// accusations knows the nodes that may declare deaths after an isolation.
	accusations *accusations
}

// suspicions are the suspects of one process, and the periods in which it received
// answers. All times are readings of the node's clock.
type suspicions struct {
	tableVersion uint64
	declared     uint64
	// accusedAt is the time of the first accusation.
	accusedAt map[suspect]time.Duration
	// answered has the numbers of the last periods with an answer, the newest last.
	answered []time.Duration
}

// maxAnsweredPeriods bounds suspicions.answered.
const maxAnsweredPeriods = 64

// minAnsweredPeriods returns the minimum number of periods with an answer between an
// accusation and the verdict: half of the pause tolerance. Two consecutive answers
// may fall into one period, since a node does not count its periods from time 0.
func minAnsweredPeriods(o sim.Options) int {
	tolerance := int((o.PauseTolerance + o.Period - 1) / o.Period)
	return (tolerance + 1) / 2
}

// Received implements sim.ReceiveChecker. It records the answers.
func (e *evidence) Received(c *sim.Cluster, n *sim.Node, in transport.Inbound) error {
	if in.Envelope == nil || in.Envelope.Ack == 0 && in.Envelope.ProbeReply == nil {
		return nil
	}
	s, period := e.suspicions.of(n), n.Clock()/c.Options().Period
	if last := len(s.answered) - 1; last >= 0 && s.answered[last] == period {
		return nil
	}
	if len(s.answered) == maxAnsweredPeriods {
		s.answered = append(s.answered[:0], s.answered[1:]...)
	}
	s.answered = append(s.answered, period)
	return nil
}

// Node implements sim.NodeChecker.
func (e *evidence) Node(c *sim.Cluster, n *sim.Node) error {
	if c.Options().Checking != sim.CheckEveryStep {
		return nil
	}
	s, table := e.suspicions.of(n), n.Coordinator().Table()
	if s.accusedAt == nil {
		s.accusedAt = make(map[suspect]time.Duration)
	}
	var dead []*records.Entry
	for entry := range table.ChangedSince(s.tableVersion) {
		switch key := suspectOf(entry); {
		case entry.Verdict() == hearsayv1.VerdictDead:
			dead = append(dead, entry)
		case entry.Accused():
			if _, known := s.accusedAt[key]; !known {
				s.accusedAt[key] = n.Clock()
			}
		}
	}
	s.tableVersion = table.Version()
	declared := n.Coordinator().Stats().Declared - s.declared
	s.declared += declared
	if uint64(len(dead)) > declared {
		return nil // other nodes declared some of them, and the table does not say which
	}
	if e.accusations != nil && e.accusations.isolated[n.Key()] {
		return nil
	}
	for _, entry := range dead {
		if err := s.check(c, n, entry); err != nil {
			return err
		}
	}
	return nil
}

// check checks a death that the node itself declared.
func (s *suspicions) check(c *sim.Cluster, n *sim.Node, e *records.Entry) error {
	accusedAt, known := s.accusedAt[suspectOf(e)]
	if !known {
		return fmt.Errorf("declared %s dead at incarnation %d without an earlier accusation", e.ID(), e.Incarnation())
	}
	periods := 0
	for _, period := range s.answered {
		if period >= accusedAt/c.Options().Period {
			periods++
		}
	}
	if periods < minAnsweredPeriods(c.Options()) {
		return fmt.Errorf("declared %s dead %v after the first accusation, with answers in only %d periods",
			e.ID(), n.Clock()-accusedAt, periods)
	}
	return nil
}
