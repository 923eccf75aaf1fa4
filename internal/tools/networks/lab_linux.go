package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

const (
	clusterName = "lab"
	// patience ends a wait, and is then its result.
	patience = time.Minute
)

var discard = hearsay.NewMethod[wire.BytesValue, wire.Empty]("lab/discard")

// lab has the nodes of one trial, with default settings. They end with the process. Its files are in the working directory.
type lab struct {
	*link
	// networks are the transports of each node.
	networks   []string
	advertised func(host int) netip.AddrPort
	ca         *devca.Authority
}

func newLab(network string) *lab {
	l := &lab{link: openLink(uint64(time.Now().UnixNano())), networks: []string{network}, ca: must(devca.New(clusterName, devca.Options{}))}
	l.advertised = func(host int) netip.AddrPort { return addressOf(linkedNet, host) }
	check(l.ca.Write(".", false))
	check(udp.WriteKeyFile("keys", udp.NewKey()))
	return l
}

func idOf(host int) string { return fmt.Sprint("n", host) }

// dialerOf returns a dialer with the address of a host as its source.
func dialerOf(host int) *net.Dialer {
	return &net.Dialer{LocalAddr: &net.TCPAddr{IP: addressOf(boundNet, host).Addr().AsSlice()}}
}

func (l *lab) transports(host int) (all []transport.Opener) {
	pair := must(l.ca.Issue(idOf(host), devca.Options{}))
	check(pair.Write(".", true))
	listen, cert, key, ca := addressOf(boundNet, host), pair.CertFile("."), pair.KeyFile("."), l.ca.Pair.CertFile(".")
	for _, network := range l.networks {
		switch network {
		case "udp":
			all = append(all, udp.Config{Listen: listen, KeyFile: "keys"})
		case "quic":
			all = append(all, quic.Config{Listen: listen, CertFile: cert, KeyFile: key, CAFile: ca})
		case "tcp":
			all = append(all, tcp.Config{Listen: listen, CertFile: cert, KeyFile: key, CAFile: ca, Dial: dialerOf(host).DialContext})
		default:
			log.Fatalf("unknown transport %q: use udp, quic or tcp", network)
		}
	}
	return all
}

// start starts a node whose seed is the first host.
func (l *lab) start(host int) *hearsay.Node {
	transports := l.transports(host)
	n := must(hearsay.Start(context.Background(), hearsay.Config{
		Logger: slog.New(slog.DiscardHandler),
		NodeID: idOf(host), Cluster: clusterName, Transport: transports[0], AdditionalTransports: transports[1:],
		Advertise: l.advertised(host), Seeds: []string{l.advertised(1).String()},
	}))
	check(discard.Handle(n, func(context.Context, *wire.BytesValue) (*wire.Empty, error) { return nil, nil }))
	return n
}

// startCluster starts the first hosts, and waits until their start no longer makes them patient with each other.
func (l *lab) startCluster(size int) (all []*hearsay.Node) {
	for i := range size {
		all = append(all, l.start(1+i))
	}
	if untilAlone(all) >= patience.Seconds() {
		log.Fatal("the cluster has not formed")
	}
	time.Sleep(10 * time.Second)
	return all
}

// startProxy forwards the connections to a host's advertised address, from another source. It accepts them for a dead
// backend too, and never closes one.
func (l *lab) startProxy(host int) {
	listener := must(net.Listen("tcp", l.advertised(host).String()))
	go func() {
		for {
			client := must(listener.Accept())
			go func() {
				defer client.Close()
				if backend, err := dialerOf(255).Dial("tcp", addressOf(boundNet, host).String()); err == nil {
					go func() { _, _ = io.Copy(client, backend) }()
					_, _ = io.Copy(backend, client)
					backend.Close()
				}
				_, _ = io.Copy(io.Discard, client)
			}()
		}
	}()
}

// until returns the seconds until a condition holds.
func until(holds func() bool) float64 {
	began := time.Now()
	for !holds() && time.Since(began) < patience {
		time.Sleep(10 * time.Millisecond)
	}
	return time.Since(began).Seconds()
}

// untilAlone returns the seconds until some nodes see as many members as they are.
func untilAlone(all []*hearsay.Node) float64 {
	return until(func() bool {
		return !slices.ContainsFunc(all, func(n *hearsay.Node) bool { return n.View().Len() != len(all) })
	})
}

// call returns the seconds that a call has taken, or those of the limit if it has failed.
func call(from, to *hearsay.Node, size int, limit time.Duration) (seconds float64, ok bool) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	began := time.Now()
	if _, err := discard.Call(ctx, from, to.ID(), &wire.BytesValue{Value: make([]byte, size)}); err != nil {
		log.Print(err)
		return limit.Seconds(), false
	}
	return time.Since(began).Seconds(), true
}

// countDeaths returns the number of nodes that any node shows as dead within a time.
func countDeaths(all []*hearsay.Node, span time.Duration) float64 {
	dead := make(map[string]bool)
	for began := time.Now(); time.Since(began) < span; time.Sleep(10 * time.Millisecond) {
		for _, n := range all {
			for m := range n.View().Dead() {
				dead[m.ID] = true
			}
		}
	}
	return float64(len(dead))
}
