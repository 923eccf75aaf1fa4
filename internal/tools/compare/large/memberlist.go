//go:build linux

package main

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// memberlistMembers knows nothing of the messages of memberlist. Real instances make all of them: the seed, which has all
// members, and actors, each of which plays one member for a moment.
type memberlistMembers struct {
	network *network
	seed    *actor
}

func newMemberlistMembers(n *network) (m *memberlistMembers, err error) {
	m = &memberlistMembers{network: n}
	if m.seed, err = m.gather(0, n.size); err != nil {
		return nil, err
	}
	go n.accept(func(conn net.Conn) { m.seed.streams <- conn })
	go func() {
		for {
			select {
			case datagram := <-m.seed.written:
				n.send(0, datagram)
			case <-n.closed:
				_ = m.seed.list.Shutdown()
				return
			}
		}
	}()
	return m, nil
}

// gather returns the instance of member first, which has all members before end. A tree of joins is quick.
func (m *memberlistMembers) gather(first, end int) (*actor, error) {
	if end-first == 1 {
		return m.newActor(first, 0)
	}
	left, err := m.gather(first, (first+end)/2)
	if err != nil {
		return nil, err
	}
	right, err := m.gather((first+end)/2, end)
	if err != nil {
		return nil, err
	}
	return left, errors.Join(left.join(right), right.list.Shutdown())
}

// receive passes on the answer of the member. A datagram without one is gossip, and returns from any member.
func (m *memberlistMembers) receive(member int, datagram []byte) {
	if member == 0 {
		m.seed.packets <- m.packet(datagram)
		return
	}
	go func() {
		a, err := m.newActor(member, 0)
		if err != nil {
			return // gather has created the same actor without an error
		}
		defer a.list.Shutdown()
		a.packets <- m.packet(datagram)
		select {
		case answer := <-a.written:
			m.network.send(member, answer)
		case <-time.After(50 * time.Millisecond):
			m.network.send(m.network.anyone(), datagram)
		}
	}()
}

// packet returns a copy of a datagram, as if the node had sent it.
func (m *memberlistMembers) packet(datagram []byte) *memberlist.Packet {
	return &memberlist.Packet{Buf: slices.Clone(datagram), From: m.network.node.Load(), Timestamp: time.Now()}
}

func (m *memberlistMembers) probe() {
	if node := m.network.node.Load(); node != nil {
		_, _ = m.seed.list.Ping(nodeID, node)
	}
}

func (m *memberlistMembers) leave(member, run int) error { return m.act(member, run, true) }
func (m *memberlistMembers) start(member, run int) error { return m.act(member, run, false) }

// act sends the first gossip of a member after its start, or after its leave, to the node and the seed.
func (m *memberlistMembers) act(member, run int, leaves bool) error {
	const interval, gossipEnds = 20 * time.Millisecond, 200 * time.Millisecond
	a, err := m.newActor(member, interval)
	if err != nil {
		return err
	}
	defer a.list.Shutdown()
	witness, err := m.newActor(m.network.size-1, 0) // a member gossips only if it knows another one
	if err != nil {
		return err
	}
	defer witness.list.Shutdown()
	for range run - 1 {
		_ = a.list.UpdateNode(time.Millisecond) // outranks the previous run; nobody is there to receive it yet
	}
	if err := a.join(witness); err != nil {
		return err
	}
	if leaves {
		time.Sleep(gossipEnds)
		for len(a.written) > 0 {
			<-a.written
		}
		_ = a.list.Leave(gossipEnds) // its gossip counts, also after a timeout
	}
	select {
	case datagram := <-a.written:
		m.network.send(m.network.anyone(), datagram)
		m.seed.packets <- m.packet(datagram)
		return nil
	case <-time.After(10 * time.Second):
		return errors.New("the instance of memberlist has sent no gossip")
	}
}

// actor is an instance of memberlist with its delegate, and with a transport that has no socket.
type actor struct {
	list    *memberlist.Memberlist
	member  int
	address netip.AddrPort
	packets chan *memberlist.Packet
	streams chan net.Conn
	// written has the first datagrams that the instance has sent and nobody has taken.
	written chan []byte
	// peer accepts the next connection.
	peer *actor
}

// newActor returns an instance that never probes. With an interval of 0 it never gossips.
func (m *memberlistMembers) newActor(member int, gossipInterval time.Duration) (a *actor, err error) {
	a = &actor{
		member: member, address: m.network.address(member),
		packets: make(chan *memberlist.Packet, 16), streams: make(chan net.Conn, 1), written: make(chan []byte, 16),
	}
	cfg := memberlist.DefaultLANConfig()
	cfg.Name, cfg.Transport, cfg.Delegate, cfg.LogOutput = memberID(member), a, a, io.Discard
	cfg.ProbeInterval, cfg.PushPullInterval, cfg.GossipInterval, cfg.TCPTimeout = 0, 0, gossipInterval, time.Minute
	cfg.RetransmitMult = 1 // the answers of the seed soon carry no old gossip
	a.list, err = memberlist.Create(cfg)
	return a, err
}

func (a *actor) join(peer *actor) error {
	a.peer = peer
	_, err := a.list.Join([]string{peer.address.String()})
	a.peer = nil
	return err
}

func udpAddress(address netip.AddrPort) net.Addr { return net.UDPAddrFromAddrPort(address) }

// The methods of memberlist.Transport.

func (a *actor) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return a.address.Addr().AsSlice(), int(a.address.Port()), nil
}

func (a *actor) WriteTo(datagram []byte, _ string) (time.Time, error) {
	select {
	case a.written <- slices.Clone(datagram):
	default:
	}
	return time.Now(), nil
}

func (a *actor) DialTimeout(string, time.Duration) (net.Conn, error) {
	here, there := net.Pipe()
	a.peer.streams <- there
	return here, nil
}

func (a *actor) PacketCh() <-chan *memberlist.Packet { return a.packets }
func (a *actor) StreamCh() <-chan net.Conn           { return a.streams }
func (a *actor) Shutdown() error                     { return nil }

// The methods of memberlist.Delegate.

func (a *actor) NodeMeta(int) []byte             { return stateOf(a.member) }
func (a *actor) NotifyMsg([]byte)                {}
func (a *actor) GetBroadcasts(int, int) [][]byte { return nil }
func (a *actor) LocalState(bool) []byte          { return nil }
func (a *actor) MergeRemoteState([]byte, bool)   {}
