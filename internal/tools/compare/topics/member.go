package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"os"
	"sync"
	"time"
)

// A message begins with its trial, its publisher and its time.
const (
	messageBytes = 100
	trialAt      = 0
	publisherAt  = 4
	timeAt       = 8
)

// setup is the first input of a member. Address is that of the server or of a seed.
type setup struct {
	Index       int
	Address     string
	IsPublisher bool
}

// order is each further input, to which the member answers with a report.
type order struct {
	// Trial begins a new trial.
	Trial     *trial
	WithTimes bool
}

// trial spreads messages evenly over some time. The publishers take turns.
type trial struct {
	Number               uint32
	Start                time.Time
	Length               time.Duration
	Messages, Publishers int
	IsTimed              bool
}

func (t trial) deadline() time.Time { return t.Start.Add(t.Length + grace) }

// report is what a member has seen of the present trial. Delivery omits its own messages.
type report struct {
	Received             int
	Publishing, Delivery []time.Duration
}

// client is a subscribed client of a product.
type client struct {
	// address is for the other members.
	address string
	publish func([]byte) error
}

type member struct {
	setup
	client

	mu     sync.Mutex
	trial  trial
	report report
}

// serveMember follows the orders on standard input until that ends.
func serveMember(ctx context.Context) (err error) {
	var m member
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	if err := in.Decode(&m.setup); err != nil {
		return err
	}
	if product(*asMember) == productNATS {
		m.client, err = connectNATS(m.setup, m.receive)
	} else {
		m.client, err = connectHearsay(ctx, m.setup, m.receive)
	}
	if err != nil {
		return err
	}
	for err = out.Encode(m.address); err == nil; {
		var o order
		if err = in.Decode(&o); err == nil {
			err = out.Encode(m.follow(o))
		}
	}
	return err
}

func (m *member) follow(o order) report {
	m.mu.Lock()
	defer m.mu.Unlock()
	if o.Trial != nil {
		m.begin(*o.Trial)
	}
	if o.WithTimes {
		return m.report
	}
	return report{Received: m.report.Received}
}

// begin runs under the lock.
func (m *member) begin(t trial) {
	if t.Number != m.trial.Number { // otherwise its first message was faster than the order
		m.report = report{}
	}
	m.trial = t
	if m.IsPublisher {
		go m.publishAll(t)
	}
}

func (m *member) publishAll(t trial) {
	message := make([]byte, messageBytes)
	binary.BigEndian.PutUint32(message[trialAt:], t.Number)
	binary.BigEndian.PutUint32(message[publisherAt:], uint32(m.Index))
	var times []time.Duration
	for i := m.Index; i < t.Messages; i += t.Publishers {
		time.Sleep(time.Until(t.Start.Add(t.Length * time.Duration(i) / time.Duration(t.Messages))))
		now := time.Now()
		if !t.IsTimed && now.After(t.deadline()) {
			break
		}
		binary.BigEndian.PutUint64(message[timeAt:], uint64(now.UnixNano()))
		_ = m.publish(message) // a refused message counts as lost
		if t.IsTimed {
			times = append(times, time.Since(now))
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.report.Publishing = times
}

func (m *member) receive(message []byte) {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	switch number := binary.BigEndian.Uint32(message[trialAt:]); {
	case number < m.trial.Number:
		return
	case number > m.trial.Number:
		m.trial, m.report = trial{Number: number, Start: now}, report{}
	}
	m.report.Received++
	if m.trial.IsTimed && int(binary.BigEndian.Uint32(message[publisherAt:])) != m.Index {
		sent := time.Unix(0, int64(binary.BigEndian.Uint64(message[timeAt:])))
		m.report.Delivery = append(m.report.Delivery, now.Sub(sent))
	}
}
