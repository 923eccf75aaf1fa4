package hosts

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
)

const (
	// longestTolerance puts a verdict so far off that the speed of the machine cannot change the order of events.
	longestTolerance = membership.MaxPauseIntervals * probeInterval
	// flapWindow is the time after a return in which another fault delays the next return.
	flapWindow = 60 * probeInterval
	// patienceFactor multiplies the tolerance for a member that has been slow or dead lately.
	patienceFactor = 3
)

func TestKilledAgentIsUnavailableBeforeItIsDead(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	needCommand(t, "dig", "bind9-dnsutils")
	for _, size := range []struct{ all, killed int }{{5, 1}, {3, 2}} {
		t.Run(fmt.Sprintf("%d of %d", size.killed, size.all), func(t *testing.T) {
			t.Parallel()
			onEachTransport(t, size.all, []nic{lan4}, func(c *cluster) {
				c.pauseTolerance = longestTolerance
				var all []*agent
				for _, h := range c.lab.hosts {
					all = append(all, c.start(h, c.join(c.lab.hosts[0]), "-dns 8600 -set services=http=8080"))
				}
				agentsAgree(c.t, all...)
				survivors, killed := all[:size.all-size.killed], all[size.all-size.killed:]
				asked := survivors[0]
				asked.awaitListing("DNS", asked.listByDNS, all)
				asked.awaitListing("members -available", asked.listAvailable, all)

				begin := time.Now()
				for _, a := range killed {
					a.kill()
				}
				for _, a := range survivors {
					a.awaitUnavailable(killed)
				}
				c.logTime("unavailable in all views", begin)
				asked.awaitListing("DNS", asked.listByDNS, survivors)
				c.logTime("gone from DNS", begin)
				asked.awaitListing("members -available", asked.listAvailable, survivors)
				wantNoStatusSince(c.t, asked, 0, hearsay.StatusDead)
			})
		})
	}
}

// A second pause earns more patience, and no longer absence.
func TestAgentReturnsAtOnceAfterEachPause(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 5, []nic{lan4}, func(c *cluster) {
		all := c.startAll(c.lab.hosts...)
		others, paused := all[:4], all[4]
		for i, tolerance := range []time.Duration{pauseTolerance, patienceFactor * pauseTolerance} {
			if i > 0 {
				// A fault counts from the last answer before it, which can be up to a tolerance old.
				<-time.After(flapWindow + pauseTolerance)
			}
			begin := time.Now()
			paused.signal(syscall.SIGSTOP)
			agentsAgree(c.t, others...)
			c.logTime("dead in all views", begin)
			if took := time.Since(begin); took < tolerance { // a slow machine only adds to it
				c.t.Errorf("pause %d was a death after %v, want at least %v", i+1, took, tolerance)
			}
			c.wantReturnAtOnce(paused, all, func() { paused.signal(syscall.SIGCONT) })
		}
	})
}

// The agents have the default timing. The outage lasts for 6 s, or until the verdict if that comes later.
func TestAgentReturnsAtOnceAfterShortOutage(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 5, []nic{lan4}, func(c *cluster) {
		c.probeInterval, c.pauseTolerance = time.Second, 3*time.Second
		all := c.startAll(c.lab.hosts...)
		others, cutOff := all[:4], all[4]
		c.lab.split(cutOff.host)
		begin, end := time.Now(), time.After(6*time.Second)
		agentsAgree(c.t, others...)
		c.logTime("dead in all views", begin)
		<-end
		c.wantReturnAtOnce(cutOff, all, c.lab.heal)
	})
}

// A firewall that rejects looks like a killed process. Its 2 s count from the first suspicion.
func TestRejectingFirewallKillsNobody(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 5, []nic{lan4}, func(c *cluster) {
		c.pauseTolerance = longestTolerance
		all := c.startAll(c.lab.hosts...)
		others, rejecting := all[:4], all[4]
		const rule = "INPUT -i eth0 -j REJECT --reject-with icmp-port-unreachable"
		rejecting.host.iptables("-A " + rule)
		awaitAny(c.t, "a closed port", others, func(a *agent) bool {
			m, _ := a.view.Get(rejecting.id)
			return m.Evidence == membership.EvidenceClosedPort || !m.Available()
		})
		<-time.After(2 * time.Second)
		rejecting.host.iptables("-D " + rule)

		begin := time.Now()
		agentsAgree(c.t, all...)
		for _, a := range all {
			a.await(rejecting.id+" as available", func() bool { return a.showsAvailable(rejecting) })
			wantNoStatusSince(c.t, a, 0, hearsay.StatusDead)
		}
		c.logTime("up and available in all views", begin)
	})
}

func (c *cluster) logTime(event string, begin time.Time) {
	c.t.Helper()
	c.t.Logf("%s: %s after %v, at a probe interval of %v",
		c.t.Name(), event, time.Since(begin).Round(time.Millisecond), c.probeInterval)
}

// wantReturnAtOnce ends the fault of a dead agent. It fails the test if the agent delays its return.
func (c *cluster) wantReturnAtOnce(dead *agent, all []*agent, endFault func()) {
	c.t.Helper()
	dead.mu.Lock()
	returns, delays := dead.returns, dead.returnDelays
	dead.mu.Unlock()
	isDelayed := func() bool { return dead.returnDelays > delays }

	endFault()
	begin := time.Now()
	dead.await("its return", func() bool { return dead.returns > returns || isDelayed() })
	if dead.holds(isDelayed) {
		c.t.Fatalf("%s has delayed its return\n%s", dead.id, dead.lastLines())
	}
	agentsAgree(c.t, all...)
	c.logTime("back in all views", begin)
}

// showsAvailable reports whether another agent is available in the view. Call it within await.
func (a *agent) showsAvailable(other *agent) bool {
	m, _ := a.view.Get(other.id)
	return m.Available()
}

// awaitUnavailable waits until other agents are unavailable. It fails the test if that took a verdict.
func (a *agent) awaitUnavailable(others []*agent) {
	a.t.Helper()
	for _, other := range others {
		var m hearsay.Member
		a.await(other.id+" as unavailable", func() bool {
			m, _ = a.view.Get(other.id)
			return !m.Available()
		})
		if !m.Status.Live() { // suspect, or still up for a lone survivor
			a.t.Fatalf("%s has shown %s as available until its death\n%s", a.id, other.id, a.lastLines())
		}
	}
}

// awaitListing repeats a query until it returns the IDs of exactly these agents.
func (a *agent) awaitListing(name string, list func() ([]string, error), agents []*agent) {
	a.t.Helper()
	var want []string
	for _, listed := range agents {
		want = append(want, listed.id)
	}
	slices.Sort(want)
	for deadline := time.After(testenv.Hung); ; {
		got, err := list()
		slices.Sort(got)
		if slices.Equal(got, want) {
			return
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-deadline:
			a.t.Fatalf("%s on %s lists %v (error: %v), want %v\n%s", name, a.id, got, err, want, a.lastLines())
		}
	}
}

// listByDNS returns the members in the SRV records of the service http.
func (a *agent) listByDNS() (ids []string, err error) {
	output, err := a.host.command("dig", "-p", "8600", "@127.0.0.1", "+short", "_http._tcp.hearsay.internal", "SRV").Output()
	for field := range strings.FieldsSeq(string(output)) {
		if id, ok := strings.CutSuffix(field, ".node.hearsay.internal."); ok {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// listAvailable returns the members that "hearsay members -available" lists. The command also lists them when it
// fails because one does not respond.
func (a *agent) listAvailable() (ids []string, err error) {
	output, exit := a.host.command("hearsay", "members", "-available", "-json", "-timeout", "1s").Output()
	var listing struct{ Members []struct{ ID string } }
	if err := json.Unmarshal(output, &listing); err != nil {
		return nil, fmt.Errorf("%w (%v)", err, exit)
	}
	for _, m := range listing.Members {
		ids = append(ids, m.ID)
	}
	return ids, nil
}
