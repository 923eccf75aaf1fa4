//go:build unix

package main

import (
	"fmt"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// kvCluster has three agents with -kv, each in its own process.
type kvCluster struct {
	*testing.T
	h               host
	network, folder string
	agents          map[string]agentProcess
}

var kvIDs = []string{"a", "b", "c"}

// start starts an agent that joins those that run, and waits until it has loaded the state. Only a machine that stalls
// for 100 s makes the members give up on each other.
func (c *kvCluster) start(id string, hasFile bool) {
	c.Helper()
	args := []string{"-kv", ephemeralKV, "-set", "probe_interval=1s", "-set", "pause_tolerance=100s"}
	if hasFile {
		args = append(args, "-kv-file", filepath.Join(c.folder, id+".db"))
	}
	if c.network != "udp" {
		name := filepath.Join(c.folder, id)
		args = append(args, "-config", configure(c.T, "transport: %s\n%[1]s: {listen: '127.0.0.1:0', cert_file: %q, key_file: %q, ca_file: %q}\n",
			c.network, name+".pem", name+".key", filepath.Join(c.folder, "ca.pem")))
	}
	for _, other := range c.agents {
		args = append(args, "-join", other.bound)
	}
	c.agents[id] = spawn(c.T, id, socketIn(c.T, id), args...)
	c.h.mustRun(c.T, "wait", "-members", fmt.Sprint(len(c.agents)), "-admin", c.agents[id].address, "-timeout", hung)
}

func (c *kvCluster) stop(id string) {
	c.Helper()
	c.agents[id].signal(syscall.SIGTERM)
	c.agents[id].requireEnd(c.T, exitDone)
	delete(c.agents, id)
}

func (c *kvCluster) run(id, command string, args ...string) {
	c.Helper()
	c.h.kv(c.T, c.agents[id].agentUnderTest, command, args...)
}

func (c *kvCluster) requireEverywhere(key, want string) {
	c.Helper()
	for _, a := range c.agents {
		c.h.requireValue(c.T, a.agentUnderTest, key, want)
	}
}

func TestKVOfProcessesSurvivesRestarts(t *testing.T) {
	testenv.Long(t)
	for _, network := range []string{"udp", "quic", "tcp"} {
		t.Run(network, func(t *testing.T) {
			t.Parallel()
			c := &kvCluster{t, thisHost(), network, t.TempDir(), make(map[string]agentProcess)}
			c.h.mustRun(t, "cert", "ca", "-cluster", "test", "-dir", c.folder)
			for _, id := range kvIDs {
				c.h.mustRun(t, "cert", "node", "-cluster", "test", "-dir", c.folder, "-id", id)
				c.start(id, true)
			}
			watch, _ := spawnCommand(t, "kv", "watch", "-json", "-admin", c.agents["b"].address, "-timeout", hung)
			watch.await(t, "complete")
			c.run("a", "set", "flag", "on", "-wait", "3")
			c.requireEverywhere("flag", "on")
			watch.await(t, `"flag","value":"on"`)
			c.run("c", "set", "ban", "first", "-wait", "all")
			watch.await(t, `"ban","value":"first"`)
			c.run("c", "set", "ban", "short", "-for", "100ms")
			watch.await(t, `"ban","removed"`)
			for _, id := range kvIDs {
				c.run(id, "add", "n", "1", "-wait", "all")
			}

			for _, id := range kvIDs {
				c.agents[id].kill(t)
			}
			clear(c.agents)
			for _, id := range kvIDs {
				c.start(id, true)
			}
			c.requireEverywhere("flag", "on")
			c.requireEverywhere("n", "3\n")

			for _, id := range kvIDs {
				c.run(id, "add", "n", "10") // the stop waits for another member
				c.stop(id)
				c.start(id, false)
			}
			for _, a := range c.agents {
				testenv.Eventually(t, "the sum", func() bool { return c.h.kv(t, a.agentUnderTest, "get", "n") == "33\n" })
			}
			c.requireEverywhere("flag", "on")
			c.h.requireFailure(t, exitFailure, "there is no key", "kv", "get", "ban", "-admin", c.agents["a"].address, "-timeout", hung)
		})
	}
}
