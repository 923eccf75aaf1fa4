package hosts

import (
	"fmt"
	"regexp"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport/quic"
)

// The tests in this file run the commands of a recipe with the default intervals, as a user who is not root.

var endings = []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL}

// beyondStart is longer than each timer by which a starting node could conclude that it is alone.
const beyondStart = 10 * membership.DefaultProbeInterval

// The agents have no flag but those of the recipe.
func TestPlainCommandsSurviveRestarts(t *testing.T) {
	testenv.Long(t)
	onEachRecipe(t, func(t *testing.T, r recipe) {
		l := newLab(t, 3, lan4)
		r.install(l)
		all := make([]*agent, len(l.hosts))
		start := func(from, to int) {
			for i := from; i < to; i++ {
				all[i] = l.hosts[i].start(asUser(r.command(l.hosts[i]))...)
			}
			awaitCurrent(t, all...)
		}
		start(0, len(all))
		for _, signal := range endings {
			for i := range all {
				endAll(signal, all[i])
				start(i, i+1)
			}
			endAll(signal, all...)
			start(0, len(all))
		}
	})
}

func TestNoEmptyAnswerWhenEachHostRestarts(t *testing.T) {
	testenv.Long(t)
	onEachRecipe(t, func(t *testing.T, r recipe) {
		s := newSite(t, r, 3)
		for _, signal := range endings {
			for i := range s.agents {
				s.end(signal, i)
				s.start(i)
				s.settle()
			}
		}
	})
}

func TestNoEmptyAnswerWhenAllHostsRestart(t *testing.T) {
	testenv.Long(t)
	onEachRecipe(t, func(t *testing.T, r recipe) {
		s := newSite(t, r, 3)
		s.end(syscall.SIGKILL, 0, 1, 2)
		s.start(0)
		s.wantUnready(0)
		s.start(1, 2)
		s.settle()

		s.end(syscall.SIGTERM, 0, 1, 2)
		s.start(2, 1, 0) // the backends have left, so there really is none before their start
		s.settle()
	})
}

// The first host is separated from the backends, and restarts there.
func TestNoEmptyAnswerInAPartition(t *testing.T) {
	testenv.Long(t)
	onEachRecipe(t, func(t *testing.T, r recipe) {
		s := newSite(t, r, 3)
		hosts := s.lab.hosts
		s.lab.split(hosts[0])
		s.awaitLoss(0)
		hosts[0].runAsUser("hearsay kv set minority 1 -wait 1")
		hosts[1].runAsUser("hearsay kv set majority 1 -wait 2")
		s.end(syscall.SIGKILL, 0)
		s.start(0)
		s.wantUnready(0)
		s.lab.heal()
		s.settle()
		for _, a := range s.agents {
			testenv.Eventually(t, "the writes of both sides at "+a.id, func() bool {
				entries, _ := a.admin.ListKV(t.Context(), "m")
				return len(entries) == 2
			})
		}
	})
}

// Only the other members can tell the seeds that they have a cluster.
func TestNoEmptyAnswerWhenSeedsRestartWithoutFiles(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for name, seeds := range map[string][]int{"first host": {0}, "both seeds": {0, 1}} {
		for _, signal := range endings {
			t.Run(fmt.Sprint(name, " ", signal), func(t *testing.T) {
				onEachRecipe(t, func(t *testing.T, r recipe) {
					if len(seeds) == 2 {
						r = r.withTwoSeeds()
					}
					s := newSite(t, r.withoutFiles(), len(seeds)+backendCount)
					for _, away := range []time.Duration{0, timeToLongestBackoff()} {
						s.end(signal, seeds...)
						<-time.After(away)
						s.start(seeds...)
						s.settle()
					}
				})
			})
		}
	}
}

// timeToLongestBackoff returns the time after which QUIC dials most rarely, even if each attempt takes its whole time.
func timeToLongestBackoff() (total time.Duration) {
	for backoff := quic.DefaultBackoffMin; backoff < quic.DefaultBackoffMax; backoff *= 2 {
		total += quic.DefaultDialTimeout + backoff
	}
	return total + quic.DefaultDialTimeout
}

// A firewall drops the gossip of the first host. Later the backends really end, and the operator pastes the remedy.
func TestAgentWithoutGossipKeepsItsAnswers(t *testing.T) {
	testenv.Long(t)
	onEachRecipe(t, func(t *testing.T, r recipe) {
		s := newSite(t, r, 3)
		balancer := client{s.agents[0]}
		balancer.host.closePort(7946)
		s.awaitLoss(0)
		<-time.After(beyondStart)
		if got := balancer.ask(); !got.isReady || got.mislead() {
			t.Fatalf("without gossip, the agent answers %+v\n%s", got, balancer.lastLines())
		}

		s.unwatch[0]()
		s.end(syscall.SIGKILL, 1, 2)
		balancer.host.runAsUser(balancer.remedy())
		awaitCurrent(t, balancer.agent)
		balancer.awaitAnswers(func(got answers) bool { return got.key == present && got.dns == absent && got.handler == absent })
	})
}

// remedy returns the command that the agent advises for a view that is not current.
func (a *agent) remedy() string {
	a.t.Helper()
	status, err := a.admin.Status(a.t.Context())
	i := slices.IndexFunc(status.Findings, func(f hearsay.Finding) bool { return f.Kind == diagnosis.ViewNotCurrent })
	if i < 0 {
		a.t.Fatalf("%s has the findings %v: %v", a.id, status.Findings, err)
	}
	command := regexp.MustCompile(`hearsay (join|forget) [^",;]+`).FindString(status.Findings[i].Remedy)
	if command == "" {
		a.t.Fatalf("the finding has no command: %v", status.Findings[i])
	}
	return command
}

// onEachRecipe runs a scenario with the plain recipe of each transport. They mostly wait, so together they count as one parallel test.
func onEachRecipe(t *testing.T, scenario func(*testing.T, recipe)) {
	t.Parallel()
	var running sync.WaitGroup
	for _, transport := range transports {
		running.Go(func() { t.Run(transport, func(t *testing.T) { scenario(t, plainRecipe(transport)) }) })
	}
	running.Wait()
}
