//go:build unix

package compat

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// testStateUpgrade upgrades and downgrades agents that all keep cluster state, while one of them writes. n3 has no file, so it
// loads everything from the others. At the end, each version must read the files that the other has written.
func testStateUpgrade(c *cluster, released, today version) {
	ids := nodeIDs[:3]
	useFilesOf := func(id string, v version) {
		c.flags = []string{"-kv", "-changes-file", filepath.Join(c.folder, id+".changes")}
		if id != "n3" {
			c.flags = append(c.flags, "-kv-file", filepath.Join(c.folder, id+".db"))
		} else if v.name == today.name { // the upgrade step
			c.flags = append(c.flags, "-set", "agent.kv_ephemeral=true")
		}
	}
	for _, id := range ids {
		useFilesOf(id, released)
		c.start(id, released, today, anyPort).operate("state", "set", "labels.kept=by-"+id)
	}
	c.check()
	sum := 0
	steps := []struct{ own, other version }{{today, released}, {released, today}}
	for _, step := range steps {
		for i, id := range ids {
			useFilesOf(id, step.own)
			// Without -wait, only the stop makes sure that these changes reach all others.
			c.agents[id].operate("kv", "set", "last", id+step.own.name, "-for", "24h")
			c.agents[id].operate("kv", "remove", "removed")
			sum += c.agents[ids[(i+1)%len(ids)]].addDuring(func() { c.replace(id, step.own, step.other) })
			c.agents[id].operate("kv", "add", "steps", "1", "-wait", "3")
			sum++
			for _, a := range c.agents {
				c.checkState(a, sum, id+step.own.name)
			}
			c.agents[id].operate("kv", "set", "removed", "soon", "-wait", "3")
		}
	}
	c.agents["n1"].operate("kv", "remove", "removed")
	for _, id := range []string{"n3", "n2"} {
		c.agents[id].leave()
		delete(c.agents, id)
	}
	useFilesOf("n1", today)
	for _, step := range steps {
		c.agents["n1"].operate("kv", "set", "last", step.own.name)
		c.replace("n1", step.own, step.other)
		c.checkState(c.agents["n1"], sum, step.own.name)
	}
}

// checkState compares the keys and the label of an agent with what testStateUpgrade has written.
func (c *cluster) checkState(a *agent, sum int, last string) {
	c.t.Helper()
	id := a.status().Node.ID
	for key, want := range map[string]string{"steps": fmt.Sprintln(sum), "last": last} {
		if got := c.mustKV(a.other, id, "get", key); got != want {
			c.t.Errorf("%v has %s=%q, want %q", a, key, got, want)
		}
	}
	if output, code := c.kv(a.other, id, "get", "removed"); code != 1 {
		c.t.Errorf("%v answers for a removed key with the exit code %d: %s", a, code, output)
	}
	if state := string(a.operate("state", "get")); !strings.Contains(state, "by-"+id) {
		c.t.Errorf("%v has lost the label in its changes file:\n%s", a, state)
	}
}

// addDuring adds to a counter until a step is over, and returns the sum.
func (a *agent) addDuring(step func()) (sum int) {
	running, stop := context.WithCancel(a.t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		testenv.Eventually(a.t, "the end of the step", func() bool {
			isLast := running.Err() != nil // so that the last write also waits for a new member
			if err := a.client.WriteKV(a.t.Context(), clusterstate.All, testenv.Hung, admin.KVAdd("steps", 1)); err != nil {
				a.t.Errorf("%v: %v", a, err)
				return true
			}
			sum++
			return isLast
		})
	})
	step()
	stop()
	writer.Wait()
	return sum
}

// kv runs a command of hearsay kv for an agent.
func (c *cluster) kv(v version, id string, args ...string) (output string, code int) {
	c.t.Helper()
	args = append(append([]string{"kv"}, args...), "-admin", c.agents[id].address, "-timeout", testenv.Hung.String())
	text, err := exec.Command(v.program("hearsay"), args...).CombinedOutput()
	if exit, hasRun := errors.AsType[*exec.ExitError](err); hasRun {
		return string(text), exit.ExitCode()
	}
	must(c.t, err)
	return string(text), 0
}

func (c *cluster) mustKV(v version, id string, args ...string) string {
	c.t.Helper()
	output, code := c.kv(v, id, args...)
	if code != 0 {
		c.t.Fatalf("%v: hearsay kv %v: exit code %d, %s", c.agents[id], args, code, output)
	}
	return output
}
