package scenario

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var (
	scenarioSeeds = flag.Uint64("scenario-seeds", 2, "number of seeds of each scenario in the long tests")
	swarmSeeds    = flag.Uint64("swarm-seeds", 106, "number of seeds of TestManySwarms")
)

const (
	// quickNodes and longNodes are the largest clusters of the quick and the long tests.
	quickNodes, longNodes = 8, 24
	// quickSwarmSeeds is the number of seeds of each detector in TestSwarm. In TestManySwarms,
	// partnerSeeds is that of nodes with partners, and hostSeeds that of hostFaults.
	quickSwarmSeeds, partnerSeeds, hostSeeds = 4, 8, 12
	// repeatEvery selects the seeds that run twice.
	repeatEvery = 8
	// hostFaults has faults of hosts, without others that would switch rules off.
	hostFaults = "swarm:faults=0,hosts=3"
)

func TestSwarm(t *testing.T) {
	testenv.Slow(t)
	for _, detector := range sim.Detectors {
		testSwarms(t, Request{Scenario: "swarm", Nodes: quickNodes, Detector: detector}, quickSwarmSeeds)
	}
	testSwarms(t, Request{Scenario: hostFaults, Nodes: quickNodes}, quickSwarmSeeds)
}

func TestRareFaultsOfHosts(t *testing.T) {
	testenv.Slow(t)
	for name, seed := range map[string]uint64{
		"a dead member probes an old address":  900376538003,
		"a live member probes an old address":  900500160,
		"two nodes with state join behind NAT": 900376538466,
		"a quarantine ends after an isolation": 900700748,
	} {
		t.Run(name, func(t *testing.T) { mustRun(t, Request{Scenario: hostFaults, Nodes: quickNodes, Seed: seed}) })
	}
}

func TestManySwarms(t *testing.T) {
	testenv.Long(t)
	for _, detector := range sim.Detectors {
		count := *swarmSeeds
		if detector != sim.Own {
			count = partnerSeeds
		}
		testSwarms(t, Request{Scenario: "swarm", Detector: detector}, count)
	}
	testSwarms(t, Request{Scenario: hostFaults}, hostSeeds)
}

// testSwarms runs a request with a number of seeds. Two runs of one seed must have the same event
// log.
func testSwarms(t *testing.T, request Request, count uint64) {
	for i := range count {
		r := request
		r.Seed = testenv.Seed(i)
		t.Run(fmt.Sprintf("%s/%s/%d", r.Scenario, cmp.Or(r.Detector, sim.Own), r.Seed), func(t *testing.T) {
			t.Parallel()
			result := mustRun(t, r)
			if i%repeatEvery != 0 {
				return
			}
			if again := mustRun(t, r); again.LogHash != result.LogHash || again.LogLines != result.LogLines {
				t.Errorf("two runs have different event logs: %s of %d lines and %s of %d",
					result.LogHash, result.LogLines, again.LogHash, again.LogLines)
			}
		})
	}
}

// mustRun returns the result of a run that succeeds. It logs the command that repeats the run.
func mustRun(t *testing.T, r Request) Result {
	t.Helper()
	t.Log(r.Command())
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
	"zones":         "zones:for=10s,writes=2,crashes=1",
	"bad-links":     "bad-links:for=90s",
}

func TestEveryScenarioSucceeds(t *testing.T) {
	testScenarios(t, quickNodes, 1)
	testBoolParameters(t, quickNodes)
}

func TestEveryScenarioSucceedsWithMoreNodes(t *testing.T) {
	testenv.Long(t)
	testScenarios(t, longNodes, *scenarioSeeds)
	testBoolParameters(t, longNodes)
}

// sizeUpTo returns the default size of a scenario, or a smaller one if the scenario allows it.
func sizeUpTo(s Scenario, nodes int) int { return max(s.MinNodes, min(s.Nodes, nodes)) }

// testScenarios runs every scenario with a number of seeds.
func testScenarios(t *testing.T, nodes int, count uint64) {
	for _, s := range All() {
		for i := range count {
			seed := testenv.Seed(i)
			t.Run(fmt.Sprintf("%s/%d", s.Name, seed), func(t *testing.T) {
				t.Parallel()
				r := Request{Scenario: s.Name, Nodes: sizeUpTo(s, nodes), Seed: seed}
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

// testBoolParameters runs every scenario with the other value of each of its switches.
func testBoolParameters(t *testing.T, nodes int) {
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
				mustRun(t, Request{Scenario: name, Nodes: sizeUpTo(s, nodes), Seed: testenv.Seed(3)})
			})
		}
	}
}

func TestFailureNamesRuleTimeAndCommand(t *testing.T) {
	r := Request{Scenario: "must-fail", Nodes: 6, Seed: testenv.Seed(11), Detector: sim.Detectors[0]}
	result, err := Run(r)
	if err != nil {
		t.Fatal(err)
	}
	command := fmt.Sprintf("hearsay sim -scenario must-fail -nodes 6 -seeds %d -detector %s", r.Seed, r.Detector)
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
	r := Request{Scenario: "crash:times=1", Nodes: 5, Seed: testenv.Seed(2)}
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
	r := Request{Scenario: "quiet:for=5s", Nodes: 3, Seed: testenv.Seed(0), Progress: func(done float64) {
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

// With these seeds, a rule or a fault of the simulator did not expect what the swarm drew.
func TestRareSwarmsBreakNoRule(t *testing.T) {
	testenv.Slow(t)
	const sharedAddressInQuarantine, newAddressDuringSleep = 2192, 2306
	const joinBeforeItsView = 3035
	for _, seed := range []uint64{sharedAddressInQuarantine, newAddressDuringSleep, joinBeforeItsView} {
		mustRun(t, Request{Scenario: "swarm", Nodes: 12, Seed: seed})
	}
}
