package compat

import (
	"bytes"
	"crypto/tls"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/config"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// filesFolder has the files of the node n1. It has started three times, and has last seen n2 alive
// and n3 dead.
const filesFolder = "files"

// addresses has the addresses of the nodes in the state file.
var addresses = map[string]string{"n1": "127.0.0.1:7001", "n2": "127.0.0.1:7002", "n3": "127.0.0.1:7003"}

// TestReleasedFiles starts nodes with the files of each release: configuration, keys, certificates
// and the state file, which has the address of the other node instead of a seed.
func TestReleasedFiles(t *testing.T) {
	for _, network := range networks {
		t.Run(network, func(t *testing.T) {
			eachReleaseWith(t, filesFolder+"/"+network+".yaml", func(t *testing.T, r release) { checkFiles(t, r, network) })
		})
	}
}

// withoutSavedMembers is the release whose state file has only addresses.
const withoutSavedMembers release = "a4d55d8"

func checkFiles(t *testing.T, r release, network string) {
	h := newHost(t, r, network)
	// The record of withoutSavedMembers has a word in place of the address.
	state := bytes.ReplaceAll(readFile(t, h.stateFile()), []byte("PEER"), []byte(addresses["n2"]))
	must(t, os.WriteFile(h.stateFile(), state, 0o600))
	h.issueCertificate("n2")
	h.start("n2")
	restarted := h.start("n1")
	if err := restarted.WaitMembers(testenv.Context(t), 2, nil); err != nil {
		t.Errorf("the node has not found the address in its state file: %v", err)
	}
	if counter := restarted.Generation().Counter(); counter != 4 {
		t.Errorf("the fourth start of the node has the number %d", counter)
	}
	if m, _ := restarted.View().Get("n3"); r != withoutSavedMembers && m.Status != hearsay.StatusDead {
		t.Errorf("the dead member of the state file is %v", m.Status)
	}
}

// host runs nodes in a bubble, with a copy of the files of a release.
type host struct {
	t               *testing.T
	folder, network string
	sockets         memnet.Network
}

// newHost also sets the clock of the bubble to an hour after the certificates were issued. So they
// never expire.
func newHost(t *testing.T, r release, network string) *host {
	t.Helper()
	h := &host{t: t, folder: t.TempDir(), network: network}
	must(t, os.CopyFS(h.folder, os.DirFS(r.path(filesFolder))))
	pair, err := tls.LoadX509KeyPair(r.path(filesFolder, "certs/n1.pem"), r.path(filesFolder, "certs/n1.key"))
	must(t, err)
	time.Sleep(time.Until(pair.Leaf.NotBefore) + time.Hour)
	return h
}

func (h *host) stateFile() string { return filepath.Join(h.folder, "n1.state") }

// issueCertificate creates a certificate with the released authority.
func (h *host) issueCertificate(id string) {
	h.t.Helper()
	folder := filepath.Join(h.folder, "certs")
	authority, err := devca.Read(clusterName, folder)
	must(h.t, err)
	pair, err := authority.Issue(id, devca.Options{})
	must(h.t, err)
	must(h.t, pair.Write(folder, false))
}

// start starts a node on a socket in memory.
func (h *host) start(id string, settings ...string) *hearsay.Node {
	h.t.Helper()
	cfg := loadConfig(h.t, filepath.Join(h.folder, h.network+".yaml"), append(settings, "node_id="+id))
	switch c := cfg.Transport.(type) {
	case udp.Config:
		c.Listen, c.Conn = netip.AddrPort{}, listen(h.t, &h.sockets, addresses[id])
		cfg.Transport = c
	case quic.Config:
		c.Listen, c.Conn = netip.AddrPort{}, listen(h.t, &h.sockets, addresses[id])
		cfg.Transport = c
	case tcp.Config:
		c.Listen, c.Listener, c.Dial = netip.AddrPort{}, listenTCP(h.t, &h.sockets, addresses[id]), h.sockets.DialContext
		cfg.Transport = c
	default:
		h.t.Fatalf("the file configures the transport %T", c)
	}
	return startNode(h.t, cfg)
}

func loadConfig(t *testing.T, file string, settings []string) hearsay.Config {
	t.Helper()
	loaded, err := config.Load(file, nil, settings)
	must(t, err)
	cfg, err := loaded.Config()
	must(t, err)
	return cfg
}

// startNode starts a node that ends with the test.
func startNode(t *testing.T, cfg hearsay.Config) *hearsay.Node {
	t.Helper()
	// With the time of the bubble, a restarted node does not draw the random IDs of its last process again.
	cfg.Seed = [2]uint64{testenv.Seed(1), wire.Key(cfg.NodeID) + uint64(time.Now().UnixNano())}
	t.Logf("%s has the seed %d", cfg.NodeID, cfg.Seed[0])
	node, err := hearsay.Start(t.Context(), cfg)
	must(t, err)
	t.Cleanup(func() { _ = node.Close() })
	return node
}
