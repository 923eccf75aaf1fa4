package compat

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// bansFolder has the files with which n1 keeps hosts out across a restart: its quarantines, and its copies of the revocation list.
// An upgrade that ignored them would admit these hosts again.
const bansFolder = "bans"

const (
	quarantinesFile = "n1.state.quarantines"
	// quarantineTime is the length of the recorded quarantines.
	quarantineTime = time.Hour
	// revocationList is in filesFolder, and has the certificate of revokedID.
	revocationList = "certs/ca.crl"
	revokedID      = "n3"
)

// quarantined has one target of each kind.
var quarantined = []hearsay.QuarantineTarget{
	{ID: "n2"},
	{Address: netip.MustParseAddrPort("192.0.2.1:7946")},
	{Prefix: netip.MustParsePrefix("2001:db8::/32")},
}

func TestReleasedQuarantines(t *testing.T) {
	eachReleaseWith(t, bansFolder, func(t *testing.T, r release) {
		h := newHostWithoutPeers(t, r, "udp")
		h.restoreBan(r, quarantinesFile)
		until := time.Now().Add(quarantineTime) // newHost has set the clock as for the record
		time.Sleep(time.Minute)
		kept := h.start("n1").View().Quarantines
		for _, target := range quarantined {
			isSame := func(q hearsay.Quarantine) bool { return q.QuarantineTarget == target && q.Until.Equal(until) }
			if !slices.ContainsFunc(kept, isSame) {
				t.Errorf("%v is not in quarantine until %v: %+v", target, until, kept)
			}
		}
	})
}

func (r release) recordQuarantines(t *testing.T) {
	h := newHostWithoutPeers(t, r, "udp")
	node := h.start("n1")
	for _, target := range quarantined {
		must(t, node.Quarantine(target, quarantineTime))
	}
	h.recordBan(r, quarantinesFile)
}

// TestReleasedRevocations gives a node either the list of a release, or only its copy. It must admit n2, and not the revoked host.
func TestReleasedRevocations(t *testing.T) {
	for _, network := range []string{"quic", "tcp"} {
		t.Run(network+"/list", func(t *testing.T) {
			eachReleaseWith(t, bansFolder, func(t *testing.T, r release) { newHostWithoutPeers(t, r, network).checkRevocation() })
		})
		t.Run(network+"/copy", func(t *testing.T) {
			eachReleaseWith(t, bansFolder, func(t *testing.T, r release) {
				h := newHostWithoutPeers(t, r, network)
				h.restoreBan(r, h.copyOfList())
				must(t, os.Remove(filepath.Join(h.folder, revocationList)))
				h.checkRevocation()
			})
		})
	}
}

func (h *host) checkRevocation() {
	h.issueCertificate("n2")
	node := h.start("n1", "tls.crl_file="+revocationList)
	h.start(revokedID, "seeds="+addresses["n1"])
	h.start("n2", "seeds="+addresses["n1"])
	must(h.t, node.WaitMembers(testenv.Context(h.t), 2, nil))
	time.Sleep(10 * time.Second)
	if m, isKnown := node.View().Get(revokedID); isKnown {
		h.t.Errorf("the revoked host has joined: %+v", m)
	}
}

func (r release) recordRevocations(t *testing.T, network string) {
	h := newHostWithoutPeers(t, r, network)
	h.start("n1", "tls.crl_file="+revocationList)
	time.Sleep(time.Minute)
	h.recordBan(r, h.copyOfList())
}

// newHostWithoutPeers returns a host whose n1 knows no other member.
func newHostWithoutPeers(t *testing.T, r release, network string) *host {
	h := newHost(t, r, network)
	must(t, os.Remove(h.stateFile()))
	return h
}

// copyOfList returns the name of the file in which n1 keeps the revocation list.
func (h *host) copyOfList() string { return "n1.state." + h.network + ".crl" }

func (h *host) recordBan(r release, name string) {
	must(h.t, os.MkdirAll(r.path(bansFolder), 0o777))
	must(h.t, os.WriteFile(r.path(bansFolder, name), readFile(h.t, filepath.Join(h.folder, name)), 0o666))
}

func (h *host) restoreBan(r release, name string) {
	must(h.t, os.WriteFile(filepath.Join(h.folder, name), readFile(h.t, r.path(bansFolder, name)), 0o600))
}
