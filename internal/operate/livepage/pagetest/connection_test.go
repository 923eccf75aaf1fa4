package pagetest

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func TestPageWithoutItsNodeShowsTheLastStateAlsoAfterAReload(t *testing.T) {
	testenv.Long(t)
	nodes := startNodes(t, 2)
	page := open(t, serve(t, pageOf(nodes[0])), laptop.width, laptop.height, false)
	page.awaitText("#banner", "^Nothing is wrong 2 of 2")
	check(t, nodes[0].Close())
	const aged = `^No connection This is the last known state, from (?![0-2] s)\d+ \w+ ago\.`
	page.awaitText("#banner", aged)

	page.reload()
	page.awaitText("#verdict", "No connection")
	page.require("the age counts from the last answer", `/from (?![0-2] s)\d/.test(document.querySelector("#checked").textContent)`)
	page.require("the members are shown", `document.querySelectorAll(".node").length === 2`)
	page.awaitText("#changes", "no connection: ")
	page.screenshot("no-connection")
}

func TestPageWhoseNodeHasNeverAnsweredSaysSo(t *testing.T) {
	testenv.Long(t)
	node := startNodes(t, 1)[0]
	check(t, node.Close())
	page := open(t, serve(t, pageOf(node)), laptop.width, laptop.height, false)
	page.awaitText("#banner", `^No connection No state has been seen yet\.$`)
}

func TestPageWithoutItsServerShowsTheLastState(t *testing.T) {
	testenv.Long(t)
	handler := pageOf(startNodes(t, 1)[0])
	serving, stop := context.WithCancel(t.Context())
	defer stop()
	url := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handler.ServeHTTP(w, r.WithContext(serving)) }))
	page := open(t, url, laptop.width, laptop.height, false)
	page.awaitText("#verdict", "Nothing is wrong")
	stop()
	page.awaitText("#banner", `^No connection This is the last known state, from \d+ \w+ ago\.`)
	page.awaitText("#changes", "no connection to the server of this page")
}

// cable is a socket that can be unplugged. It then loses all datagrams, without a notice to anybody.
type cable struct {
	net.PacketConn
	isUnplugged atomic.Bool
}

func (c *cable) WriteTo(datagram []byte, to net.Addr) (int, error) {
	if c.isUnplugged.Load() {
		return len(datagram), nil
	}
	return c.PacketConn.WriteTo(datagram, to)
}

func (c *cable) ReadFrom(buffer []byte) (int, net.Addr, error) {
	for {
		n, from, err := c.PacketConn.ReadFrom(buffer)
		if err != nil || !c.isUnplugged.Load() {
			return n, from, err
		}
	}
}

// joinByCable adds a member to the cluster of startNamed.
func joinByCable(t *testing.T, nodes []*hearsay.Node, prefix string) ([]*hearsay.Node, *cable) {
	socket, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort("127.0.0.1:0")))
	check(t, err)
	link := &cable{PacketConn: socket}
	node, err := hearsay.Start(t.Context(), hearsay.Config{
		NodeID: prefix + strconv.Itoa(len(nodes)+1), Cluster: "shop", Zone: "west", Seeds: []string{nodes[0].LocalAddr().String()},
		Transport: udp.Config{Conn: link, Insecure: true},
	})
	check(t, err)
	t.Cleanup(func() { _, _ = node.Close(), socket.Close() })
	return append(nodes, node), link
}

// TestPagesOfBothSidesShowAPartition cuts one of three voters off, which keeps running.
func TestPagesOfBothSidesShowAPartition(t *testing.T) {
	testenv.Long(t)
	nodes, link := joinByCable(t, startNodes(t, 2), "n")
	startQuorum(t, nodes, 3)
	majority := open(t, serve(t, pageOf(nodes[0])), laptop.width, laptop.height, false)
	minority := open(t, serve(t, pageOf(nodes[2])), laptop.width, laptop.height, false)
	awaitHealth := func() {
		t.Helper()
		for _, page := range []*browser{majority, minority} {
			page.awaitText("#quorum", "ready, 3 of 3 voters")
			page.awaitText("#banner", "^Nothing is wrong 3 of 3 members")
		}
	}
	awaitHealth()

	link.isUnplugged.Store(true)
	majority.await(`document.querySelector(".node.dead.troubled[data-id=n3]") && document.querySelectorAll(".node.up").length === 2`)
	majority.awaitText("#quorum", "ready, 2 of 3 voters.*n3 west, missing")
	majority.screenshot("partition-majority")
	minority.awaitText("#quorum", "no leader")
	minority.awaitText("#verdict", `^\d+ problems?$`)
	minority.await(`document.querySelector(".node.troubled[data-id=n3]") !== null`)
	minority.screenshot("partition-minority")

	link.isUnplugged.Store(false)
	awaitHealth()
}
