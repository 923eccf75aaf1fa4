package main

import (
	"context"
	"net"
	"net/http"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/clusterproviders/automanaged"
	"github.com/asynkron/protoactor-go/cluster/clusterproviders/etcd"
	"github.com/labstack/echo"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/protoactor"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// variant is a provider with its settings.
type variant struct {
	name string
	// servers and settings are text for the output.
	servers, settings string
	// open returns the provider of a member.
	open func(system *actor.ActorSystem, meet meeting) (provider, error)
}

// meeting announces the address at which a provider listens, if any, and returns the plan of its cluster.
type meeting func(address string) plan

// provider is a provider of protoactor-go.
type provider struct {
	cluster.ClusterProvider
	// leave is nil, or what the application calls after Cluster.Shutdown.
	leave func(context.Context) error
}

const etcdName = "etcd"

var variants = []variant{
	{"hearsay", "0", "the defaults: `probe_interval` 1 s, `pause_tolerance` 3 s", openHearsay(0, 0)},
	{"hearsay, 500 ms", "0", "`probe_interval` 500 ms, `pause_tolerance` 1.5 s", openHearsay(500*time.Millisecond, 1500*time.Millisecond)},
	{"automanaged", "0, with a fixed list", "the defaults: each member asks all over HTTP, with a timeout of 2 s, and then waits 2 s", openAutomanaged},
	{etcdName, "1, or 3 to survive a failure", "the defaults: a lease of 3 s, and 1 s until a retry. One server, also with its defaults", openEtcd},
}

func openHearsay(probeInterval, pauseTolerance time.Duration) func(*actor.ActorSystem, meeting) (provider, error) {
	return func(system *actor.ActorSystem, meet meeting) (provider, error) {
		conn, err := net.ListenPacket("udp", anyPort)
		if err != nil {
			return provider{}, err
		}
		p := meet(conn.LocalAddr().String())
		node, err := hearsay.Start(context.Background(), hearsay.Config{
			NodeID: system.ID, Cluster: p.Cluster, Seeds: p.Addresses,
			Transport:     udp.Config{Conn: conn, Insecure: true}, // the others use plaintext, too
			ProbeInterval: probeInterval, PauseTolerance: pauseTolerance,
		})
		if err != nil {
			return provider{}, err
		}
		return provider{protoactor.New(node), node.Leave}, nil
	}
}

// openAutomanaged has the interval of automanaged.New. That provider would listen on all addresses of the host, so
// it gets a server on loopback, with the same route.
func openAutomanaged(system *actor.ActorSystem, meet meeting) (provider, error) {
	listener, err := net.Listen("tcp", anyPort)
	if err != nil {
		return provider{}, err
	}
	p, ownPort := meet(listener.Addr().String()), listener.Addr().(*net.TCPAddr).Port
	server := echo.New()
	server.Listener, server.HideBanner = listener, true
	server.GET("/_health", func(request echo.Context) error {
		host, port, err := system.GetHostPort()
		if err != nil {
			return err
		}
		kinds := cluster.GetCluster(system).GetClusterKinds()
		return request.JSON(http.StatusOK, automanaged.NewNode(p.Cluster, system.ID, host, port, ownPort, kinds))
	})
	return provider{ClusterProvider: automanaged.NewWithTesting(2*time.Second, ownPort, server, p.Addresses...)}, nil
}

// openEtcd differs from etcd.New only in the port.
func openEtcd(_ *actor.ActorSystem, meet meeting) (provider, error) {
	p, err := etcd.NewWithConfig("/protoactor", clientv3.Config{Endpoints: []string{meet("").Etcd}, DialTimeout: 5 * time.Second})
	return provider{ClusterProvider: p}, err
}
