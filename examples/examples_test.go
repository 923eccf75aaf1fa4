package examples_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// buildFlags are the flags with which the test itself was built.
var buildFlags []string

// build compiles an example and returns the path of the program.
func build(t *testing.T, name string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), filepath.Base(name))
	if runtime.GOOS == "windows" {
		program += ".exe"
	}
	if err := process.Build(name, program, append([]string{"-ldflags=-s -w"}, buildFlags...)...); err != nil {
		t.Fatal(err)
	}
	return program
}

// steps matches the lines of a demonstration without those that the worker n1 prints. Each starts with the time since the start.
var steps = regexp.MustCompile(`^ *[\d.]+s  n1 started the cluster at [\d.:]+, over (\w+)
 *[\d.]+s  n2 joined
 *[\d.]+s  n3 joined
 *[\d.]+s  n4 joined
 *[\d.]+s  n5 joined
 *[\d.]+s  all 5 nodes agree: 5 members are up
 *[\d.]+s  n4 begins a job
 *[\d.]+s  all 5 nodes have all values after [\d.]+s
 *[\d.]+s  n2 leaves
 *[\d.]+s  the other 4 nodes agree after [\d.]+s: n2 has left, and no node reported it as suspect
 *[\d.]+s  n3 crashes, and sends nothing
 *[\d.]+s  the other 3 nodes agree after [\d.]+s: n3 is dead

.* Try next:
(?:  go .+  .+
)+$`)

var printedByWorker = regexp.MustCompile(`(?m)^.* n1 prints: .*\n`)

var transports = []string{"udp", "quic", "tcp"}

func TestWorkersAgreeOverEveryTransport(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, name := range transports {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			program := build(t, name)
			output, err := exec.CommandContext(testenv.Context(t), program).CombinedOutput()
			shown := steps.FindStringSubmatch(printedByWorker.ReplaceAllString(string(output), ""))
			if err != nil || shown == nil || shown[1] != name {
				t.Errorf("%v, output:\n%s", err, output)
			}
			for _, value := range []string{"n1 has capacity 2", "n3 has capacity 6", "n5 has capacity 10", "n4 is running backup"} {
				if !strings.Contains(string(output), "n1 prints: "+value+"\n") {
					t.Errorf("n1 has not printed %q:\n%s", value, output)
				}
			}
			stopped := start(t, program)
			stopped.Await(t, `n3 joined`)
			terminate(t, stopped)
		})
	}
}

func TestExamplesOfTheTransportsDifferInOneWord(t *testing.T) {
	for _, name := range transports {
		for _, file := range []string{"main.go", "cluster.yaml"} {
			want := strings.Replace(manual.ReadFile(t, "examples/udp/"+file), "transport: udp", "transport: "+name, 1)
			if manual.ReadFile(t, "examples/"+name+"/"+file) != want {
				t.Errorf("%s/%s differs from udp/%[2]s in more than the transport", name, file)
			}
		}
	}
}

// A worker whose seed is silent says why it cannot join, and stops on SIGTERM.
func TestWorkerThatCannotJoin(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	seed := silentSeed(t).LocalAddr().String()
	p := start(t, build(t, "workers"), "listen=127.0.0.1:0", "seeds="+seed)
	p.Await(t, `seed not responding.*`+seed)
	terminate(t, p)
}

const callsOutput = `forget: eve is disconnected
online: 3 connections
owner:  n2 has counted visit 1 of ada
owner:  n2 has counted visit 2 of ada
owner:  n2 has counted visit 3 of ada
reload: n1 has the new configuration
reload: n2 has the new configuration
reload: n3 has failed: the old configuration stays: unexpected end of JSON input
`

func TestMembersCallEachOther(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	output, err := exec.CommandContext(testenv.Context(t), build(t, "calls")).Output()
	if err != nil || string(output) != callsOutput {
		t.Errorf("%v, output:\n%s", err, output)
	}
}

func TestCachesAreInvalidated(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	output, err := exec.CommandContext(testenv.Context(t), build(t, "invalidation")).Output()
	if err != nil || string(output) != "all members read Ada Byron\nall members read Ada Lovelace\n" {
		t.Errorf("%v, output:\n%s", err, output)
	}
}

// The test of the example fails in a way that the README describes. Its output has a command that
// repeats the failure.
func TestSimulationFindsBugOfExample(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	run := func(arguments ...string) string {
		output, err := exec.Command("go", arguments...).CombinedOutput()
		if err == nil {
			t.Errorf("go %v succeeds", arguments)
		}
		return string(output)
	}
	seed := testenv.Seed(1)
	found := regexp.MustCompile(fmt.Sprintf(`seed %d: .* follows .*`, seed))
	first := run("test", "./testdata/leader")
	repeat := regexp.MustCompile(fmt.Sprintf(`repeat with: (?:\S+ )?go (test \S+ -run) '(\S+/seed%d\$)'`, seed)).FindStringSubmatch(first)
	if repeat == nil || !found.MatchString(first) {
		t.Fatalf("output:\n%s", first)
	}
	again := run(append(strings.Fields(repeat[1]), repeat[2])...)
	if found.FindString(again) != found.FindString(first) {
		t.Errorf("the command does not repeat the failure:\n%s\nfirst:\n%s", again, first)
	}
}

func start(t *testing.T, program string, arguments ...string) *process.Process {
	t.Helper()
	return process.StartIn(t, filepath.Base(program), exec.Command(program, arguments...))
}
