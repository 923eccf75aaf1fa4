// Command traffic fills a link with calls and TCP connections.
//
// The receiver prints the bytes that each kind delivers in its measurement, and exits. The sender runs until it is killed.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

const (
	receiverID = "receiver"
	method     = "traffic/discard"
	warmUp     = 10 * time.Second
	pause      = 100 * time.Millisecond
)

func main() {
	receiver := flag.String("receiver", "", "address and port of the receiver")
	measure := flag.Duration("measure", 0, "be the receiver, and measure for this time")
	own := flag.String("listen", "", "address of the sender, with the port 0")
	callers := flag.Int("callers", 0, "number of calling nodes")
	flows := flag.Int("flows", 0, "number of TCP connections")
	lag := flag.Duration("lag", 0, "time by which the connections begin after the calls; it may be negative")
	flag.Parse()
	if *measure > 0 {
		receive(*receiver, *measure)
		return
	}
	for range *flows {
		time.AfterFunc(*lag, func() { stream(*receiver) })
	}
	time.Sleep(-*lag)
	for i := range *callers {
		node := start(fmt.Sprint("caller-", i), *own, *receiver)
		go call(node)
		go call(node)
	}
	select {}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func start(id, listen string, seeds ...string) *hearsay.Node {
	node, err := hearsay.Start(context.Background(), hearsay.Config{
		NodeID: id, Cluster: "traffic", Seeds: seeds, Transport: udp.Config{Listen: netip.MustParseAddrPort(listen), Insecure: true},
	})
	check(err)
	return node
}

func call(node *hearsay.Node) {
	for request := make([]byte, 64<<10); ; {
		if _, err := node.Call(context.Background(), method, request, receiverID); err != nil {
			time.Sleep(pause)
		}
	}
}

func stream(receiver string) {
	conn, err := net.Dial("tcp", receiver)
	for ; err != nil; conn, err = net.Dial("tcp", receiver) {
		time.Sleep(pause)
	}
	for data := make([]byte, 64<<10); err == nil; {
		_, err = conn.Write(data)
	}
}

type counter struct{ atomic.Int64 }

func (c *counter) Write(data []byte) (int, error) {
	c.Add(int64(len(data)))
	return len(data), nil
}

func receive(address string, duration time.Duration) {
	var byCalls, byTCP counter
	check(start(receiverID, address).HandleCalls(hearsay.Signature{Name: method}, func(_ context.Context, request []byte) ([]byte, error) {
		byCalls.Add(int64(len(request)))
		return nil, nil
	}))
	listener, err := net.Listen("tcp", address)
	check(err)
	go func() {
		for {
			conn, err := listener.Accept()
			check(err)
			go func() { _, _ = io.Copy(&byTCP, conn) }()
		}
	}()
	time.Sleep(warmUp)
	byCalls.Store(0)
	byTCP.Store(0)
	time.Sleep(duration)
	fmt.Println(byCalls.Load(), byTCP.Load())
}
