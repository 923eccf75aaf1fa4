//go:build unix

package compat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// agent is a process of "hearsay agent".
type agent struct {
	*child
	// own is the version of the agent. Commands of the version other operate it.
	own, other version
	address    string
	client     *admin.Client
	// dead are the members that the agent has declared dead.
	dead atomic.Pointer[[]hearsay.Member]
}

// startAgent starts an agent with the files of the cluster. settings override its configuration.
func (c *cluster) startAgent(id string, own, other version, settings ...string) *agent {
	c.t.Helper()
	a := &agent{own: own, other: other, address: "unix://" + filepath.Join(c.folder, id)}
	var err error
	a.client, err = admin.NewClient(a.address)
	must(c.t, err)
	c.t.Cleanup(a.client.Close)
	args := []string{"agent", "-config", c.file(), "-admin", a.address, "-leave-timeout", testenv.Hung.String()}
	for _, setting := range settingsOf(id, settings...) {
		args = append(args, "-set", setting)
	}
	a.child = own.start(c.t, id, "hearsay", append(args, c.flags...)...)
	return a
}

// operate runs a command of the other version for the agent, which must succeed.
func (a *agent) operate(args ...string) []byte {
	a.t.Helper()
	output, err := a.try(args...)
	must(a.t, err)
	return output
}

// try runs a command of the other version for the agent. It fails if the agent ends.
func (a *agent) try(args ...string) ([]byte, error) {
	args = append(args, "-admin", a.address, "-timeout", testenv.Hung.String())
	command := exec.CommandContext(a.running, a.other.program("hearsay"), args...)
	var errs bytes.Buffer
	command.Stderr = &errs
	output, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("%v: hearsay %s of the version %s: %w\n%s%s", a, strings.Join(args, " "), a.other.name, err, output, &errs)
	}
	return output, nil
}

// watch stores the members that the agent declares dead, until the agent ends.
func (a *agent) watch() {
	for e, err := range a.client.Events(a.running) {
		if update, ok := e.Event.(hearsay.TopologyUpdated); err == nil && ok && len(update.Dead) > 0 {
			a.dead.CompareAndSwap(nil, &update.Dead)
		}
	}
}

// leave ends the agent like a service manager.
func (a *agent) leave() {
	a.t.Helper()
	a.terminate()
	a.checkExit()
}

// bound returns the address of the node.
func (a *agent) bound(network string) string {
	a.t.Helper()
	return a.status().Node.Addresses[network].String()
}

func (a *agent) status() *admin.Status {
	a.t.Helper()
	status, err := a.client.Status(testenv.Context(a.t))
	if err != nil {
		a.t.Fatalf("%v: %v", a, err)
	}
	return status
}

// checkContact fails unless all members answer the probes of the agent and agree with it, and it
// has understood all their datagrams.
func (a *agent) checkContact(network string) {
	a.t.Helper()
	if _, err := a.client.WaitConverged(testenv.Context(a.t)); err != nil {
		a.t.Fatalf("%v: %v", a, err)
	}
	if dead := a.dead.Load(); dead != nil {
		a.t.Errorf("%v has declared members dead that were running: %v", a, *dead)
	}
	var stats struct {
		Networks map[string]struct{ Dropped map[string]uint64 }
	}
	must(a.t, json.Unmarshal(a.status().Stats, &stats))
	dropped, known := stats.Networks[network]
	if !known {
		a.t.Fatalf("%v has no counters of %s", a, network)
	}
	for _, cause := range []string{"malformed", "version", "wrong_cluster", "unauthenticated", "oversize"} {
		if count := dropped.Dropped[cause]; count > 0 {
			a.t.Errorf("%v has dropped %d datagrams with the cause %s", a, count, cause)
		}
	}
}
