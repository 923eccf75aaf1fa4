package main

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/serf/serf"

	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
	"github.com/hearsay-gossip/hearsay/internal/test/serftrial/control"
)

const (
	chatterInterval = 500 * time.Millisecond
)

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: member NAME ADDRESS KEY")
	}
	m := member{out: &reporter{to: os.Stdout}}
	m.answer(func(*control.Report) error { return m.start(os.Args[1], os.Args[2], os.Args[3]) })
	for in := json.NewDecoder(os.Stdin); m.serf != nil; {
		var command control.Command
		if err := in.Decode(&command); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		m.answer(func(result *control.Report) error { return m.obey(command, result) })
	}
}

type member struct {
	serf *serf.Serf
	out  *reporter
}

// answer runs a command, and reports its result and its times.
func (m *member) answer(command func(result *control.Report) error) {
	result := control.Report{Kind: control.Done, Began: time.Now().UnixNano()}
	if err := command(&result); err != nil {
		result.Error = err.Error()
	}
	m.out.report(result)
	m.out.flush()
}

func (m *member) start(name, address, key string) error {
	bind, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	if !bind.Addr().IsLoopback() {
		return fmt.Errorf("%s is not a loopback address: use one in 127.0.0.0/8", address)
	}
	events := make(chan serf.Event, 1024)
	conf := serf.DefaultConfig()
	conf.NodeName, conf.EventCh = name, events
	conf.Logger = log.New(m.out, "", 0)
	below := conf.MemberlistConfig
	below.BindAddr, below.BindPort, below.Logger = bind.Addr().String(), int(bind.Port()), conf.Logger
	if below.SecretKey, err = base64.StdEncoding.DecodeString(key); err != nil {
		return err
	}
	go m.follow(events)
	m.serf, err = serf.Create(conf)
	return err
}

func (m *member) obey(command control.Command, result *control.Report) (err error) {
	switch argument := command.Argument; command.Verb {
	case control.Join:
		_, err = m.serf.Join([]string{argument}, false)
	case control.Leave:
		err = errors.Join(m.serf.Leave(), m.serf.Shutdown())
	case control.Chatter:
		go m.chatter()
	case control.Flush:
	case control.CountAlive:
		for _, other := range m.serf.Members() {
			if other.Status == serf.StatusAlive {
				result.Number++
			} else {
				result.Member += fmt.Sprintf("; %s is %v", other.Name, other.Status)
			}
		}
	case control.CPU:
		result.Number = int64(rusage.CPU())
	case control.Heap:
		runtime.GC()
		runtime.GC() // a sync.Pool releases its content in the second collection
		var memory runtime.MemStats
		runtime.ReadMemStats(&memory)
		result.Number = int64(memory.HeapAlloc)
	case control.InstallKey:
		_, err = m.serf.KeyManager().InstallKey(argument)
	case control.UseKey:
		_, err = m.serf.KeyManager().UseKey(argument)
	case control.RemoveKey:
		_, err = m.serf.KeyManager().RemoveKey(argument)
	case control.ListKeys:
		var list *serf.KeyResponse
		list, err = m.serf.KeyManager().ListKeys()
		result.Text = strings.Join(slices.Sorted(maps.Keys(list.Keys)), " ")
	default:
		err = fmt.Errorf("unknown command %q: package control lists the commands", command.Verb)
	}
	return err
}

// chatter sends user events until the member leaves. No two events of a cluster have the same name.
func (m *member) chatter() {
	time.Sleep(rand.N(chatterInterval))
	for tick := time.Tick(chatterInterval); m.serf.State() == serf.SerfAlive; <-tick {
		name := strconv.FormatUint(rand.Uint64(), 36)
		m.out.report(control.Report{Kind: control.Sent, Text: name})
		if err := m.serf.UserEvent(name, nil, false); err != nil {
			log.Fatal(err)
		}
	}
}

var kinds = map[serf.EventType]control.Kind{
	serf.EventMemberJoin:   control.Joined,
	serf.EventMemberUpdate: control.Updated,
	serf.EventMemberLeave:  control.Left,
	serf.EventMemberFailed: control.Failed,
}

func (m *member) follow(events <-chan serf.Event) {
	for event := range events {
		switch event := event.(type) {
		case serf.UserEvent:
			m.out.report(control.Report{Kind: control.Received, Text: event.Name})
		case serf.MemberEvent:
			for _, other := range event.Members {
				if kind, ok := kinds[event.Type]; ok {
					address := net.JoinHostPort(other.Addr.String(), strconv.Itoa(int(other.Port)))
					m.out.report(control.Report{Kind: kind, Member: other.Name, Address: address})
				}
			}
		}
	}
}
