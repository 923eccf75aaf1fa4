package examples_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/examples/internal/processes"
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

// Each line starts with the time since the start.
var demoOutput = regexp.MustCompile(`^ *[\d.]+s  n1 started the cluster at [\d.:]+
 *[\d.]+s  n2 joined
 *[\d.]+s  n3 joined
 *[\d.]+s  n4 joined
 *[\d.]+s  n5 joined
 *[\d.]+s  all 5 nodes agree: 5 members are up
 *[\d.]+s  n2 leaves
 *[\d.]+s  the other 4 nodes agree after [\d.]+s: n2 has left, and no node reported it as suspect
 *[\d.]+s  n3 crashes, and sends nothing
 *[\d.]+s  the other 3 nodes agree after [\d.]+s: n3 is dead

Try next, in this directory:
(  go .+  .+
)+$`)

func TestNodesAgreeOverEveryTransport(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, name := range []string{"udp", "quic", "tcp", "memory"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			program := build(t, name)
			output, err := exec.CommandContext(testenv.Context(t), program).CombinedOutput()
			if err != nil || !demoOutput.Match(output) {
				t.Errorf("%v, output:\n%s", err, output)
			}
			stopped := start(t, program)
			stopped.Await(t, `n3 joined`)
			terminate(t, stopped)
		})
	}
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

func TestMembersCallEachOtherOverEveryTransport(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	program := build(t, "calls")
	for _, name := range []string{"udp", "quic", "tcp", "memory"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			output, err := exec.CommandContext(testenv.Context(t), program, "-transport", name).CombinedOutput()
			if err != nil || string(output) != callsOutput {
				t.Errorf("%v, output:\n%s", err, output)
			}
		})
	}
}

func TestCachesAreInvalidated(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	output, err := exec.CommandContext(testenv.Context(t), build(t, "invalidation")).CombinedOutput()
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

func TestHelloShowsJoinAndLeaveOfAnotherProcess(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if runtime.GOOS == "windows" {
		testenv.NotApplicable(t, "Windows cannot interrupt a process")
	}
	program := build(t, "hello")
	adminAddress := "tcp://127.0.0.1:" + process.ReservePort(t)
	first := start(t, program, "-admin", adminAddress, "-id", "n1")
	address := first.Await(t, `127\.0\.0\.1:\d+`)
	second := start(t, program, "-id", "n2", address)
	first.Await(t, `n2\s+up`)
	second.Await(t, `n1\s+up`)
	second.Stop(t, os.Interrupt)
	first.Await(t, `n2\s+removed`)
	processes.DoctorAndLeave(t, first, adminAddress, "n1")
	checkWithSilentSeed(t, program)
}

func start(t *testing.T, program string, arguments ...string) *process.Process {
	t.Helper()
	return process.StartIn(t, filepath.Base(program), exec.Command(program, arguments...))
}
