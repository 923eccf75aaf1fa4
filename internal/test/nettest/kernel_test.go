package nettest

import (
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// Three nodes on the kernel's sockets find each other. All other tests use sockets in memory.
func TestClusterFormsOnKernelSockets(t *testing.T) {
	testenv.Kernel(t)
	formKernelClusters(t, func(*testing.T) {})
}

// formKernelClusters forms a cluster with each transport. prepare runs first on the goroutine that opens its sockets.
func formKernelClusters(t *testing.T, prepare func(*testing.T)) {
	keys, err := udp.NewKeyring(udp.NewKey())
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	ca, err := devca.New(clusterName, devca.Options{})
	if err == nil {
		err = ca.Write(dir, false)
	}
	if err != nil {
		t.Fatal(err)
	}
	for name, networks := range map[string][]string{
		"udp": {udp.NetworkName}, "quic": {quic.NetworkName}, "tcp": {tcp.NetworkName}, "both": {quic.NetworkName, udp.NetworkName},
	} {
		t.Run(name, func(t *testing.T) {
			prepare(t)
			var nodes []*testNode
			var seeds []string
			for i, id := range []string{"n1", "n2", "n3"} {
				pair, err := ca.Issue(id, devca.Options{})
				if err == nil {
					err = pair.Write(dir, true)
				}
				if err != nil {
					t.Fatal(err)
				}
				openers := map[string]transport.Opener{
					udp.NetworkName:  udp.Config{Listen: loopback, Keys: keys},
					tcp.NetworkName:  tcp.Config{Listen: loopback, CertFile: pair.CertFile(dir), KeyFile: pair.KeyFile(dir), CAFile: ca.Pair.CertFile(dir)},
					quic.NetworkName: quic.Config{Listen: loopback, CertFile: pair.CertFile(dir), KeyFile: pair.KeyFile(dir), CAFile: ca.Pair.CertFile(dir)},
				}
				config := hearsay.Config{
					NodeID: id, Cluster: clusterName, Seeds: seeds, Seed: [2]uint64{testenv.Seed(1), uint64(i)}, Transport: openers[networks[0]],
				}
				for _, network := range networks[1:] {
					config.AdditionalTransports = append(config.AdditionalTransports, openers[network])
				}
				node, err := hearsay.Start(t.Context(), config)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = node.Close() })
				nodes, seeds = append(nodes, &testNode{Node: node}), append(seeds, node.LocalAddr().String())
			}
			for _, b := range nodes {
				testenv.Eventually(t, "the complete view of "+b.ID(), func() bool { return hasView(b, nodes) })
			}
		})
	}
}
