//go:build unix

package program

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// script returns a program with the lines of a shell script, in a folder of its own.
func script(t *testing.T, lines string) Program {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "script"), []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	p, err := Parse("sh script", dir)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// withChild begins a script with a child that sleeps. Both hold the named pipe "alive".
const withChild = "exec 3>alive; sleep 200 >/dev/null 2>&1 & echo >&3; "

// watch reports when a script that begins with withChild has its child, and when both have ended.
func watch(t *testing.T, p Program) (started, ended <-chan struct{}) {
	t.Helper()
	path := filepath.Join(p.dir, "alive")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	start := make(chan struct{})
	return start, inBackground(func() {
		pipe, err := os.Open(path)
		if err != nil {
			t.Error(err)
			return
		}
		defer pipe.Close()
		_, _ = pipe.Read(make([]byte, 1))
		close(start)
		_, _ = io.Copy(io.Discard, pipe)
	})
}

func requireCause(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func TestProgramGetsDataAndGivesOutput(t *testing.T) {
	testenv.Long(t)
	input := bytes.Repeat([]byte("\x00\xff"), 200_000)
	const hostile = "$(exit 1); `exit 1`"
	result, err := NewRunner(Config{Node: "a", Admin: "b"}).Run(testenv.Context(t), script(t, `cat; printf %s "$HEARSAY_RUN_NODE $HEARSAY_ADMIN $HEARSAY_RUN_X $#" >&2`),
		Job{Input: input, Variables: map[Variable]string{"X": hostile}, MaxOutput: len(input)})
	if err != nil || !bytes.Equal(result.Output, input) || string(result.Errors) != "a b "+hostile+" 0" {
		t.Errorf("%d bytes, %q, %v", len(result.Output), result.Errors, err)
	}
}

func TestEachEndHasCauseAndLeavesNoChild(t *testing.T) {
	testenv.Long(t)
	for lines, want := range map[string]string{
		"true":                                  "",
		"seq 1000 >&2; echo broken >&2; exit 3": "1000\nbroken",
		"exit 3":                                "the program sh failed with exit code 3",
		"kill -9 $$":                            "was terminated by signal: killed",
		"seq 300000; seq 300000 >&2":            "",
		"sleep 200 &":                           "holds its output",
	} {
		p := script(t, withChild+lines)
		_, ended := watch(t, p)
		result, err := NewRunner(Config{}).Run(testenv.Context(t), p, Job{Input: make([]byte, 1<<20), MaxOutput: 10})
		requireCause(t, err, want)
		if len(result.Output) > 10 || len(result.Errors) > tailBytes {
			t.Errorf("%s: kept %d and %d bytes", lines, len(result.Output), len(result.Errors))
		}
		testenv.Receive(t, "the end of the child of "+lines, ended)
	}
}

func TestProgramThatHangsIsStopped(t *testing.T) {
	testenv.Long(t)
	_, err := NewRunner(Config{Grace: testenv.Hung}).Run(testenv.Context(t), script(t, "exec sleep 200"), Job{Timeout: time.Millisecond})
	requireCause(t, err, "was stopped: it did not exit within 1ms")
}

// After the start, the test does no more for the program than an agent that has been killed.
func TestProgramGetsItsWholeInputWithoutTheAgent(t *testing.T) {
	testenv.Long(t)
	const size = 1 << 20 // more than a pipe holds
	p := script(t, "wc -c >size")
	started, err := start(p, os.Environ(), make([]byte, size))
	if err != nil {
		t.Fatal(err)
	}
	defer started.group.release()
	started.closePipes()
	testenv.Receive(t, "the end of the program", started.exited)
	if got, err := os.ReadFile(filepath.Join(p.dir, "size")); strings.TrimSpace(string(got)) != strconv.Itoa(size) {
		t.Errorf("the program has read %s bytes of %d: %v", got, size, err)
	}
}

func TestScriptWithoutInterpreterHasRemedy(t *testing.T) {
	testenv.Long(t)
	for lines, want := range map[string]string{"true\n": "#!/bin/sh", "#!/bin/sh\r\n": "end with CR", "#!/missing/sh\n": "interpreter"} {
		p, _ := Parse("./script", script(t, lines).dir)
		if err := os.Chmod(filepath.Join(p.dir, "script"), 0o700); err != nil {
			t.Fatal(err)
		}
		_, err := NewRunner(Config{}).Run(testenv.Context(t), p, Job{})
		requireCause(t, err, want)
		requireCause(t, p.Check(), want)
	}
}

func TestChildInAGroupOfItsOwnEndsToo(t *testing.T) {
	testenv.Long(t)
	if runtime.GOOS != "linux" {
		testenv.NotApplicable(t, "only Linux lists the processes of a session")
	}
	p := script(t, "exec 3>alive; timeout 200 sh -c 'echo >&3; sleep 200'; true")
	started, ended := watch(t, p)
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-started; cancel() }()
	_, err := NewRunner(Config{}).Run(ctx, p, Job{})
	requireCause(t, err, "was stopped")
	testenv.Receive(t, "the end of the child", ended)
}

func TestProgramWaitsForFreePlace(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		r := NewRunner(Config{Limit: 2})
		r.places <- struct{}{}
		r.places <- struct{}{}
		missing, _ := Parse("./missing", t.TempDir())
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := r.Run(ctx, missing, Job{})
		if requireCause(t, err, "others ran up to the limit of 2"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%v does not match the cause of the context", err)
		}
		time.AfterFunc(time.Second, func() { <-r.places })
		for range 2 { // a failed start frees its place
			_, err = r.Run(t.Context(), missing, Job{})
			requireCause(t, err, "does not exist")
		}
	})
}

func TestCloseEndsPrograms(t *testing.T) {
	testenv.Long(t)
	r, p := NewRunner(Config{Limit: 1}), script(t, withChild+"wait")
	started, ended := watch(t, p)
	var first error
	returned := inBackground(func() { _, first = r.Run(testenv.Context(t), p, Job{}) })
	testenv.Receive(t, "the start", started)

	if len(r.places) != 1 {
		t.Error("the program has no place")
	}

	r.Close()
	testenv.Receive(t, "the end of the child", ended)
	testenv.Receive(t, "the end of the run", returned)
	requireCause(t, first, "the agent is stopping")
	_, err := r.Run(t.Context(), p, Job{})
	requireCause(t, err, "has not started: the agent is stopping")
}

func TestChildrenEndWithKilledAgent(t *testing.T) {
	testenv.Long(t)
	const variable = "TEST_PROGRAM_DIR"
	if dir := os.Getenv(variable); dir != "" { // this process is the agent
		p, _ := Parse("sh script", dir)
		_, err := NewRunner(Config{}).Run(testenv.Context(t), p, Job{})
		t.Fatal(err)
	}
	if runtime.GOOS != "linux" {
		testenv.NotApplicable(t, "only Linux ends a process group with the agent")
	}
	// The output overfills its pipe, so the script waits until the agent reads, which it does once it has guarded the group.
	p := script(t, "head -c 2000000 /dev/zero >&2; "+withChild+"wait")
	started, ended := watch(t, p)
	agent := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	agent.Env = append(os.Environ(), variable+"="+p.dir)
	if err := agent.Start(); err != nil {
		t.Fatal(err)
	}
	testenv.Receive(t, "the start", started)
	_, _ = agent.Process.Kill(), agent.Wait()
	testenv.Receive(t, "the end of the child", ended)
}

func TestCheckLooksBehindEnv(t *testing.T) {
	cases := map[string]string{"sh": "", "-S sh -e": "", "-S PATH=/opt nope": "", "": "", "nope": `"nope"`, "-S nope -e": `"nope"`}
	if runtime.GOOS == "linux" {
		cases["sh -e"] = "env -S"
	}
	for words, want := range cases {
		requireCause(t, checkInterpreter(filepath.Join(script(t, "#!/usr/bin/env "+words).dir, "script")), want)
	}
}

func TestOnlyScriptMustBeReadable(t *testing.T) {
	requireCause(t, checkUnreadable(filepath.Join(script(t, "true").dir, "script"), os.ErrPermission), "chmod +r")
	requireCause(t, checkUnreadable("/bin/sh", os.ErrPermission), "")
}
