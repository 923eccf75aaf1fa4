package scenario

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/sim"
)

const (
	// testNodes is the largest cluster in the tests, and scenarioSeeds the number of seeds of
	// each scenario.
	testNodes     = 24
	scenarioSeeds = 2
	// swarmSeeds is the number of seeds in TestSwarm, and partnerSeeds that of nodes with partners.
	swarmSeeds, partnerSeeds = 106, 8
	// hostSeeds is the number of seeds in TestSwarmOfHosts.
	hostSeeds = 12
	// repeatEvery selects the seeds that run twice.
	repeatEvery = 8
)

// Two runs of one seed must have the same event log.
func TestSwarm(t *testing.T) {
	for _, detector := range sim.Detectors {
		count := uint64(swarmSeeds / slowdown)
		if testing.Short() || detector != sim.Own {
			count = min(count, partnerSeeds)
		}
		for seed := range count {
			t.Run(fmt.Sprintf("%s/%d", detector, seed), func(t *testing.T) {
				t.Parallel()
				r := Request{Scenario: "swarm", Seed: seed, Detector: detector}
				result := mustRun(t, r)
				if seed%repeatEvery != 0 {
					return
				}
				if again := mustRun(t, r); again.LogHash != result.LogHash || again.LogLines != result.LogLines {
					t.Errorf("two runs have different event logs: %s of %d lines and %s of %d\nrepeat with: %s",
						result.LogHash, result.LogLines, again.LogHash, again.LogLines, r.Command())
				}
			})
		}
	}
}

// Faults of hosts, without others that would switch rules off.
func TestSwarmOfHosts(t *testing.T) {
	for seed := range uint64(hostSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			mustRun(t, Request{Scenario: "swarm:faults=0,hosts=3", Seed: seed})
		})
	}
}

func mustRun(t *testing.T, r Request) Result {
	t.Helper()
	result, err := Run(r)
	if err != nil {
		t.Fatal(err)
	}
	if !result.OK {
		t.Fatalf("%s", result.Failure)
	}
	return result
}

// shorter has parameters that shorten long scenarios for the tests.
var shorter = map[string]string{
	"late-return":   "late-return:for=10m",
	"new-address":   "new-address:times=2",
	"sleep":         "sleep:for=1m",
	"wrong-address": "wrong-address:for=5m",
	"idle":          "idle:for=10s",
	"state":         "state:for=30s",
	"replay":        "replay:after=5m",
	"blocked":       "blocked:for=40s",
	"paused":        "paused:for=40s",
	"loss":          "loss:for=1m",
	"nomad":         "nomad:times=50",
	"flip-flop":     "flip-flop:for=90s",
	"bad-links":     "bad-links:for=90s",
}

// onlyWithoutRace skips a test that takes long with the race detector. Simulations have no
// goroutines, and make test also runs them without the race detector.
func onlyWithoutRace(t *testing.T) {
	if slowdown > 1 {
		t.Skip("runs without the race detector")
	}
}

func TestEveryScenarioSucceeds(t *testing.T) {
	onlyWithoutRace(t)
	for _, s := range All() {
		for seed := range uint64(scenarioSeeds) {
			t.Run(fmt.Sprintf("%s/%d", s.Name, seed), func(t *testing.T) {
				t.Parallel()
				r := Request{Scenario: s.Name, Nodes: max(s.MinNodes, min(s.Nodes, testNodes)), Seed: seed}
				if short := shorter[s.Name]; short != "" {
					r.Scenario = short
				}
				result := mustRun(t, r)
				if s.MustFail && (result.Failure == "" || !strings.Contains(result.Repeat, s.Name)) {
					t.Errorf("the failure is %q, repeated with %q", result.Failure, result.Repeat)
				}
			})
		}
	}
}

func TestEveryBoolParameterSucceeds(t *testing.T) {
	onlyWithoutRace(t)
	for _, s := range All() {
		for _, p := range s.Params {
			on, isBool := p.Default.(bool)
			if !isBool {
				continue
			}
			name := s.Name + ":"
			if short := shorter[s.Name]; short != "" {
				name = short + ","
			}
			name += fmt.Sprintf("%s=%v", p.Name, !on)
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				mustRun(t, Request{Scenario: name, Nodes: max(s.MinNodes, min(s.Nodes, testNodes)), Seed: 3})
			})
		}
	}
}

func TestFailureNamesRuleTimeAndCommand(t *testing.T) {
	r := Request{Scenario: "must-fail", Nodes: 6, Seed: 11, Detector: sim.Detectors[0]}
	result, err := Run(r)
	if err != nil {
		t.Fatal(err)
	}
	command := "hearsay sim -scenario must-fail -nodes 6 -seeds 11 -detector " + sim.Detectors[0]
	if result.Repeat != command {
		t.Errorf("the command is %q, want %q", result.Repeat, command)
	}
	for _, text := range []string{"converged", "45.0", command} {
		if !strings.Contains(result.Failure, text) {
			t.Errorf("no %q in the failure %q", text, result.Failure)
		}
	}
}

func TestWritingLogDoesNotChangeRun(t *testing.T) {
	r := Request{Scenario: "crash:times=1", Nodes: 5, Seed: 2}
	silent := mustRun(t, r)
	var log bytes.Buffer
	r.Log = &log
	logged := mustRun(t, r)
	if silent.LogHash != logged.LogHash {
		t.Error("writing the log changes its hash")
	}
	for _, text := range []string{"fault crash", " status ", " up suspect ", "joined", "end steps="} {
		if !strings.Contains(log.String(), text) {
			t.Errorf("the log has no line with %q", text)
		}
	}
	if strings.Contains(log.String(), " sends ") {
		t.Error("the log has datagrams without Packets")
	}
	log.Reset()
	r.Packets = true
	if packets := mustRun(t, r); packets.LogHash != silent.LogHash || !strings.Contains(log.String(), " sends ") {
		t.Error("Packets changes the hash, or the log has no datagrams")
	}
	if lines := uint64(strings.Count(log.String(), "\n")); lines != logged.LogLines {
		t.Errorf("%d lines were written, and LogLines is %d", lines, logged.LogLines)
	}
}

type failingWriter struct{}

var errWrite = errors.New("disk full")

func (failingWriter) Write([]byte) (int, error) { return 0, errWrite }

func TestRunReturnsErrorOfLogWriter(t *testing.T) {
	if _, err := Run(Request{Scenario: "quiet:for=1s", Nodes: 2, Log: failingWriter{}}); !errors.Is(err, errWrite) {
		t.Fatalf("got %v", err)
	}
}

func TestProgressIncreasesToOne(t *testing.T) {
	var last, calls atomic.Uint64
	r := Request{Scenario: "quiet:for=5s", Nodes: 3, Progress: func(done float64) {
		if share := uint64(done * 1000); share < last.Swap(share) {
			t.Errorf("progress decreased to %v", done)
		}
		calls.Add(1)
	}}
	mustRun(t, r)
	if last.Load() != 1000 || calls.Load() < 10 {
		t.Errorf("progress ended at %d of 1000 after %d calls", last.Load(), calls.Load())
	}
}

func TestInvalidRequestIsRefused(t *testing.T) {
	tests := []struct {
		request Request
		texts   []string
	}{
		{Request{Scenario: "crsah"}, []string{`"crsah"`, "-list"}},
		{Request{Scenario: ""}, []string{`no scenario ""`}},
		{Request{Scenario: "crash:times=0,gap=x,speed=3"}, []string{"times", "at least 1", "gap", "20s", "speed", "it has [times, gap"}},
		{Request{Scenario: "loss:share=1.5"}, []string{"share", "at most 0.95"}},
		{Request{Scenario: "split:again"}, []string{"again", "true or false"}},
		{Request{Scenario: "split:again=perhaps"}, []string{"again", "true or false"}},
		{Request{Scenario: "quiet:for=-5s"}, []string{"for", "at least 1s"}},
		{Request{Scenario: "quiet:x=1"}, []string{"x", "it has [for]"}},
		{Request{Scenario: "crash", Nodes: 1}, []string{"1 nodes", "give 2 to"}},
		{Request{Scenario: "crash", Nodes: -4}, []string{"-4 nodes"}},
		{Request{Scenario: "crash", Detector: "oracle"}, []string{"oracle", sim.Detectors[0]}},
	}
	for _, test := range tests {
		t.Run(test.request.Scenario, func(t *testing.T) {
			_, runErr := Run(test.request)
			for _, err := range []error{test.request.Validate(), runErr} {
				if err == nil {
					t.Fatal("accepted")
				}
				for _, text := range test.texts {
					if !strings.Contains(err.Error(), text) {
						t.Errorf("no %q in %q", text, err)
					}
				}
			}
		})
	}
}

func TestEveryScenarioIsDocumented(t *testing.T) {
	names := map[string]bool{}
	for _, s := range All() {
		if names[s.Name] || s.Summary == "" || s.Nodes < s.MinNodes || s.MinNodes < 1 {
			t.Errorf("%q: the name is not unique, there is no summary, or the default size is too small", s.Name)
		}
		names[s.Name] = true
		for _, p := range s.Params {
			if p.Help == "" {
				t.Errorf("%s: parameter %s has no help", s.Name, p.Name)
			}
			if _, err := p.parse(fmt.Sprint(p.Default)); err != nil {
				t.Errorf("%s: the default of %s is invalid: %v", s.Name, p.Name, err)
			}
		}
	}
}
