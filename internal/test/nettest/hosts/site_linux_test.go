package hosts

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// backendCount is the number of hosts that offer the service of a site. They are the last ones.
const backendCount = 2

// site is a cluster from a recipe, with a service and a key. A client watches each agent that runs. The methods name hosts
// by their index.
type site struct {
	t       *testing.T
	lab     *lab
	recipe  recipe
	agents  []*agent
	unwatch []func()
}

func newSite(t *testing.T, r recipe, hosts int) *site {
	t.Helper()
	s := &site{t: t, lab: newLab(t, hosts, lan4), recipe: r, agents: make([]*agent, hosts), unwatch: make([]func(), hosts)}
	r.install(s.lab)
	for i, h := range s.lab.hosts {
		h.giveUser("count", countScript, 0o700)
		s.launch(i)
	}
	awaitCurrent(t, s.agents...)
	for _, a := range s.agents {
		client{a}.awaitAnswers(func(got answers) bool { return got.isReady && got.dns == present && got.owner == present })
		testenv.Eventually(t, "both backends in the handler of "+a.id, func() bool {
			counts, _ := os.ReadFile(filepath.Join(a.host.dir, home, "counts"))
			return strings.HasSuffix(string(counts), "2\n")
		})
		a.host.giveUser("counts", "2\n", 0o600) // at first, there really was no backend
	}
	s.lab.hosts[0].runAsUser("hearsay kv set flag on -wait all -timeout " + testenv.Hung.String())
	s.settle()
	for i, a := range s.agents {
		s.unwatch[i] = client{a}.watch()
	}
	return s
}

// launch starts the process of an agent.
func (s *site) launch(i int) {
	h := s.lab.hosts[i]
	command := s.recipe.command(h) + servingFlags
	if i >= len(s.agents)-backendCount {
		command += backendFlags
	}
	h.giveUser("counts", "", 0o600)
	s.agents[i] = h.start(asUser(command)...)
}

// start starts agents again, and watches them from their first answer on.
func (s *site) start(hosts ...int) {
	for _, i := range hosts {
		s.launch(i)
		s.unwatch[i] = client{s.agents[i]}.watch()
	}
}

// end ends agents together.
func (s *site) end(signal syscall.Signal, hosts ...int) {
	s.t.Helper()
	var ending []*agent
	for _, i := range hosts {
		s.unwatch[i]()
		ending = append(ending, s.agents[i])
	}
	s.t.Logf("%s %v: hosts %v", time.Now().Format(time.StampMilli), signal, hosts)
	endAll(signal, ending...)
}

// settle waits until all agents are one cluster, and give all answers.
func (s *site) settle() {
	s.t.Helper()
	awaitCurrent(s.t, s.agents...)
	for _, a := range s.agents {
		client{a}.awaitAnswers(func(got answers) bool { return got == complete })
	}
	s.lab.hosts[0].runAsUser("hearsay wait -timeout " + testenv.Hung.String()) // all have the roles of a restarted backend
}

// awaitLoss waits until an agent shows all others as dead.
func (s *site) awaitLoss(i int) {
	s.t.Helper()
	a := s.agents[i]
	a.await("that it is alone, with a stale view", func() bool { return a.view.Len() == 1 && a.view.Freshness == hearsay.FreshnessStale })
}

// wantUnready checks that an agent that has just started does not stop waiting for its cluster.
func (s *site) wantUnready(i int) {
	s.t.Helper()
	<-time.After(beyondStart)
	if got := (client{s.agents[i]}).ask(); got.isReady {
		s.t.Fatalf("without its cluster, the agent answers %+v\n%s", got, s.agents[i].lastLines())
	}
}

// endAll sends agents a signal, and waits for their end. After SIGTERM, none may report a failure.
func endAll(signal syscall.Signal, all ...*agent) {
	for _, a := range all {
		a.signal(signal)
	}
	for _, a := range all {
		a.awaitEnd()
	}
	if signal == syscall.SIGTERM && slices.ContainsFunc(all, func(a *agent) bool { return a.process.ExitCode() != 0 }) {
		for _, a := range all {
			a.t.Errorf("%s has ended with %v\n%s", a.id, a.process.Wait(), a.lastLines())
		}
	}
}

// awaitCurrent waits until the agents agree, and their views are current.
func awaitCurrent(t *testing.T, all ...*agent) {
	t.Helper()
	agentsAgree(t, all...)
	for _, a := range all {
		a.await("a current view", func() bool { return a.view.Freshness == hearsay.FreshnessCurrent })
	}
}
