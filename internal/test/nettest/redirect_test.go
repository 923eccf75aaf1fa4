package nettest

import (
	"sync"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
)

// redirector copies the datagrams to one node to another node. It sends the answers of that
// node to all nodes, with the address of the first node's middlebox. So a prober takes them
// for answers of the node that it has probed.
type redirector struct {
	conn   *memnet.PacketConn
	reader sync.WaitGroup
}

// redirect starts a redirector from the node at to the node other. The node at still receives
// its datagrams, but its own answers arrive later.
func redirect(t *lab, at, other *testNode, all []*testNode) {
	t.Helper()
	i := &redirector{conn: listen(t)}
	i.reader.Go(func() {
		buffer := make([]byte, 2048)
		for {
			n, _, err := i.conn.ReadFromUDPAddrPort(buffer)
			if err != nil {
				return
			}
			for _, b := range all {
				_, _ = at.box.outside.WriteToUDPAddrPort(buffer[:n], b.LocalAddr())
			}
		}
	})
	t.Cleanup(func() {
		i.conn.Close()
		i.reader.Wait()
	})
	at.box.setTamper(func(d []byte) [][]byte {
		_, _ = i.conn.WriteToUDPAddrPort(d, other.LocalAddr())
		return [][]byte{d}
	})
}

// Every probe is answered first by the wrong node. No member becomes suspect, and no node
// takes another address for its own.
func TestAnswersOfAnotherNodeAreHarmless(t *testing.T) {
	inMemory(t, func(t *lab) {
		nodes := startCluster(t, 4)
		for i, b := range nodes {
			redirect(t, b, nodes[(i+1)%len(nodes)], nodes)
		}
		late := startUDPNode(t, "late", nodes[0].keys, nil, nodes...)
		nodes = append(nodes, late)
		wantNoSuspicion(t, nodes...)
		for _, b := range nodes {
			if err := b.Err(); err != nil {
				t.Errorf("%s ended: %v", b.ID(), err)
			}
		}
	})
}
