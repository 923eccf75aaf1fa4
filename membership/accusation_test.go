package membership

import (
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/sendqueue"
)

func TestAccusationByAnEarlierGenerationIsNotOwn(t *testing.T) {
	c := formed(t, 48, 5, nil)
	n, sender, subject := c.nodes[0], c.nodes[1], c.nodes[4]
	env := sender.header()
	env.Accusations = []hearsayv1.Accusation{{
		Subject: subject.key, Generation: uint64(subject.Generation()), Accuser: n.key, Evidence: hearsayv1.EvidenceNack,
	}}
	c.ask(n, sender.at, env)
	if _, ok := n.table.Lookup(subject.key).Accusation(n.key); !ok {
		t.Fatal("the accusation is not in the table")
	}
	if w := n.watched(subject.key); !w.isSuspect || w.isAccuser {
		t.Fatalf("the watch is %+v", w)
	}
}

func TestAccusationOfALaterIncarnationCountsWhenItsRecordArrives(t *testing.T) {
	c := formed(t, 49, 5, nil)
	n, sender, subject := c.nodes[0], c.nodes[1], c.nodes[4]
	c.crash(subject)
	env := sender.header()
	env.Accusations = []hearsayv1.Accusation{{
		Subject: subject.key, Generation: uint64(subject.Generation()), Incarnation: 1, Accuser: sender.key, Evidence: hearsayv1.EvidenceNack,
	}}
	c.ask(n, sender.at, env)
	e := n.table.Lookup(subject.key)
	if e.SuspectedAt() != 0 {
		t.Fatal("the accusation counts before the record arrives")
	}
	rec := e.Record()
	rec.Incarnation = 1
	c.hearsay(n, sender, rec)
	if e.SuspectedAt() == 0 || !n.updates.records.Has(sendqueue.ID{Subject: subject.key, Accuser: sender.key}) {
		t.Fatal("the accusation does not count, or is not sent to other members")
	}
	c.within(1200*time.Millisecond, "users see a suspect", func() bool { return n.statusOf(subject.cfg.ID) == StatusSuspect })
}
