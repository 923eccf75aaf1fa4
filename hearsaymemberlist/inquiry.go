package hearsaymemberlist

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// inquiry finds the answer to a question of the roster, with Pings of the original.
type inquiry struct {
	generation hearsay.Generation // of the process; a restart needs a new answer
	pause      time.Duration      // between two rounds
	isContest  bool               // a name depends on the answer

	mu        sync.Mutex
	answer    answer
	isRunning bool      // a Ping is on its way
	nextAt    time.Time // of the next round
}

// silentIntervals is the pause between the Pings of a process with standingSilent, in probe intervals. Its host has usually vanished.
const silentIntervals = 3

// contestRetries keeps a busy process from losing its name. Its open port proves nothing: another one may have the address.
const contestRetries = 3

func (q *inquiry) result() answer {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.answer
}

// record notes an answer, and reports whether it is news. A yes is final.
func (q *inquiry) record(a answer) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.answer == answerYes || q.answer == a {
		return false
	}
	q.answer = a
	return true
}

// begin starts a round of Pings if one is due, and reports whether it has. The caller must then call end.
func (q *inquiry) begin() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.isRunning || q.answer == answerYes || time.Now().Before(q.nextAt) {
		return false
	}
	q.isRunning = true
	return true
}

func (q *inquiry) end() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.isRunning = false
	q.nextAt = time.Now().Add(q.pause)
}

func (m *Memberlist) generationOf(id string) hearsay.Generation {
	known, _ := m.node.View().Get(id)
	return known.Generation
}

// answers returns the results so far. A question about a process that has restarted is open again.
func (m *Memberlist) answers(inquiries map[question]*inquiry) map[question]answer {
	answers := map[question]answer{}
	for asked, q := range inquiries {
		answers[asked] = answerOpen
		if q.generation == m.generationOf(asked.id) {
			answers[asked] = q.result()
		}
	}
	return answers
}

// inquire returns an inquiry for each question, and sends the Pings that are due. It continues the earlier inquiries.
func (m *Memberlist) inquire(questions []question, earlier map[question]*inquiry, described map[string]member) map[question]*inquiry {
	inquiries := map[question]*inquiry{}
	for _, asked := range questions {
		q := cmp.Or(inquiries[asked], earlier[asked])
		if generation := m.generationOf(asked.id); q == nil || q.generation != generation {
			q = &inquiry{generation: generation, isContest: asked.rival != ""}
			if !q.isContest {
				q.pause = silentIntervals * m.conf.ProbeInterval
			}
		}
		inquiries[asked] = q
		switch hasBegun := q.begin(); {
		case hasBegun && asked.isSearch:
			go m.runSearch(q, described[asked.id])
		case hasBegun:
			go m.runRound(q, described[asked.id])
		}
	}
	return inquiries
}

// runRound pings a process, and waits for up to ProbeTimeout, or for its retries. While the question is open, it tries more in that time.
func (m *Memberlist) runRound(q *inquiry, target member) {
	defer q.end()
	record := func(a answer) {
		if isLateYes := a == answerYes && q.result() == answerNo; isLateYes && q.isContest && m.mayHaveRestarted(target) {
			return
		}
		isNews := q.record(a)
		if isNews {
			m.roster.wake(target.Name)
		}
	}
	var hasOpenPort atomic.Bool
	if q.result() == answerOpen {
		m.tryMeanwhile(q, target, record, &hasOpenPort)
	}
	hasAnswered := m.ping(target)
	for i := 0; q.isContest && i < contestRetries && !hasAnswered && hasOpenPort.Load() && q.result() == answerOpen; i++ {
		hasAnswered = m.ping(target)
	}
	if hasAnswered {
		record(answerYes)
	} else {
		record(answerNo)
	}
}

// tryMeanwhile uses the time of the first Ping. A closed port is a no at once. An open one is worth more Pings, since some may
// be lost. The last Ping is sent in any case, for a process that has only just started.
func (m *Memberlist) tryMeanwhile(q *inquiry, target member, record func(answer), hasOpenPort *atomic.Bool) {
	began, tenth := time.Now(), m.conf.ProbeTimeout/10
	pingAt := func(tenths time.Duration) {
		time.AfterFunc(tenths*tenth-time.Since(began), func() {
			if q.result() != answerYes && m.ping(target) {
				record(answerYes)
			}
		})
	}
	time.AfterFunc(tenth, func() {
		if q.result() != answerOpen || m.running.Err() != nil {
			return
		}
		switch m.port.knock(target, m.conf.ProbeTimeout) {
		case portClosed:
			record(answerNo)
		case portOpen:
			hasOpenPort.Store(true)
			pingAt(3)
			pingAt(5)
			pingAt(7)
		}
	})
	pingAt(9)
}

// ping reports whether a process answers a Ping of the original.
func (m *Memberlist) ping(target member) bool {
	if m.running.Err() != nil {
		return false
	}
	_, err := m.Ping(target.Name, net.UDPAddrFromAddrPort(addressOf(target.Node)))
	return err == nil
}

// generationMethod is a call of hearsay. A Ping cannot tell a process from its successor, and the view learns of that later.
const generationMethod = "memberlist/generation"

func encodeGeneration(g hearsay.Generation) []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(g))
}

func (m *Memberlist) answerGeneration(context.Context, []byte) ([]byte, error) {
	return encodeGeneration(m.node.Generation()), nil
}

// mayHaveRestarted reports whether a process fails to confirm the generation that the view shows.
func (m *Memberlist) mayHaveRestarted(target member) bool {
	known, _ := m.node.View().Get(target.id)
	if !isPresent(known) || m.table.isPlain(target.Node) {
		return false
	}
	ctx, cancel := context.WithTimeout(m.running, m.shortestMeeting())
	defer cancel()
	return !confirmsGeneration(ctx, m.node, known)
}

// confirmsGeneration asks a member whether it is still the known process.
func confirmsGeneration(ctx context.Context, node hearsay.Caller, known hearsay.Member) bool {
	answers, err := node.Call(ctx, generationMethod, nil, known.ID)
	return err == nil && bytes.Equal(answers[0].Response, encodeGeneration(known.Generation))
}

// runSearch makes the original list a dead member again if that answers a Ping.
func (m *Memberlist) runSearch(q *inquiry, target member) {
	defer q.end()
	finish := func() {
		q.record(answerNo)
		m.roster.wake(target.Name)
	}
	defer finish()
	var ping inquiry
	m.runRound(&ping, target)
	if ping.result() != answerYes {
		return
	}
	m.awaitTurnToJoin()
	limit := time.AfterFunc(searchJoinIntervals*m.conf.ProbeInterval, finish)
	defer limit.Stop()
	m.relist(target)
}

// searchJoinIntervals is how many probe intervals a search waits for its Join, which can hang for TCPTimeout.
const searchJoinIntervals = 2

// awaitTurnToJoin keeps all members from joining one process at once, since the gossip after the first Join may tell the others.
// About one goes at once, and four times as many after each ProbeTimeout.
func (m *Memberlist) awaitTurnToJoin() {
	for n := m.node.View().Len(); !oneIn(n); n /= 4 {
		m.sleep(m.conf.ProbeTimeout)
	}
}

// relist joins a process that is dead for the original. If that Join first tells it of its death, a second one fetches its refutation.
func (m *Memberlist) relist(target member) {
	for range 2 {
		if m.table.listing(target.Name).word == originalListed {
			return
		}
		m.joinOriginal(target)
		m.sleep(m.conf.ProbeTimeout / 10)
	}
}

// sleep waits for a time, or until Shutdown.
func (m *Memberlist) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-m.running.Done():
	}
}

// lookForPlain joins a member that has just died, if it answers a Ping. It has then restarted as plain memberlist, and
// may have no seeds. One that the original lists has had its Ping already.
func (m *Memberlist) lookForPlain(gone member) {
	known, _ := m.node.View().Get(gone.id)
	if known.Status != hearsay.StatusDead || gone.isListed {
		return
	}
	go func() {
		if m.ping(gone) {
			m.joinOriginal(gone)
		}
	}()
}
