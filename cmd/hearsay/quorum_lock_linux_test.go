package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// scriptedAgent grants a lock, and answers renewals when the test says so. Its first lease lasts an hour, so that the speed of the
// machine decides nothing. The times of the signals have their tests in package supervisor.
type scriptedAgent struct {
	*httptest.Server
	answers chan string
	// run is the answer to the start of a run. With an empty one, the agent lacks that route.
	run                         atomic.Pointer[string]
	renewals, releases, records atomic.Int32
}

const (
	longLease  = `{"valid_seconds": 3600, "margin_seconds": 0.15}`
	shortLease = `{"valid_seconds": 0.5, "margin_seconds": 0.3}`
	lostLease  = `{"code": "lock_lost", "error": "the node is draining"}`
)

func startScriptedAgent(t *testing.T) *scriptedAgent {
	a := &scriptedAgent{answers: make(chan string, 1)}
	a.answers <- longLease
	a.Server = httptest.NewServer(a)
	t.Cleanup(a.end)
	t.Setenv(adminVariable, "tcp://"+a.Listener.Addr().String())
	return a
}

func (a *scriptedAgent) end() {
	_ = a.Config.Close()
}

func (a *scriptedAgent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	switch r.URL.Path {
	case "/v1/lock/acquire":
		fmt.Fprint(w, `{"name": "job", "token": 7}`)
	case "/v1/lock/begin-run":
		run := *a.run.Load()
		if run == "" {
			w.WriteHeader(http.StatusNotFound)
			run = `{"code": "not_found", "error": "unknown endpoint"}`
		}
		fmt.Fprint(w, run)
	case "/v1/lock/record-run":
		a.records.Add(1)
		fmt.Fprint(w, "{}")
	case "/v1/lock/release":
		a.releases.Add(1)
	default:
		a.renewals.Add(1)
		select {
		case answer := <-a.answers:
			if answer == lostLease {
				w.WriteHeader(http.StatusConflict)
			}
			fmt.Fprint(w, answer)
		case <-r.Context().Done():
		}
	}
}

// lockedScript is "hearsay lock" in a session of its own. It counts as ended only when all descendants have closed its output.
type lockedScript struct {
	*running
	agent               *scriptedAgent
	command, supervisor int
}

// lockScript waits until the script has called ready.
func lockScript(t *testing.T, stdin io.Reader, script string) *lockedScript {
	l := &lockedScript{running: new(running), agent: startScriptedAgent(t)}
	command := exec.Command("hearsay", "lock", "job", "--", "sh", "-c", "ready() { echo supervisor $PPID; }; "+script)
	_, isTerminal := stdin.(*os.File)
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: isTerminal}
	command.Stdin, command.Stdout, command.Stderr = stdin, &l.printed, &l.errs
	l.command = l.startProcess(t, command)
	if _, err := fmt.Sscanf(l.await(t, "^supervisor"), "supervisor %d", &l.supervisor); err != nil {
		t.Fatal(err)
	}
	l.awaitRenewal(t, 2)
	return l
}

func (l *lockedScript) awaitRenewal(t *testing.T, count int32) {
	testenv.Eventually(t, "a renewal", func() bool { return l.agent.renewals.Load() >= count || l.hasEnded() })
}

// family starts a child, and an orphan in a session of its own. The pipe closes when the orphan has left the process group.
const family = `exec 3>&1; sleep 600 & (setsid sh -c 'exec sleep 600 >&3' &) | cat; ready; `

func TestLockEndsAllDescendants(t *testing.T) {
	testenv.Long(t)
	const stubborn = "trap '' TERM; " + family + "wait"
	stop := func(t *testing.T, l *lockedScript, pid int) {
		l.agent.answers <- shortLease
		l.awaitRenewal(t, 3)
		_ = syscall.Kill(pid, syscall.SIGSTOP)
		testenv.Eventually(t, "the end of the supervisor", func() bool {
			stat, err := os.ReadFile("/proc/" + strconv.Itoa(l.supervisor) + "/stat")
			return err != nil || strings.Contains(string(stat), ") Z ")
		})
		l.signal(syscall.SIGCONT)
	}
	for _, c := range []struct {
		name, script string
		fault        func(*testing.T, *lockedScript)
		code         int
	}{
		{"program exits", "trap '' TERM; " + family + "exit 9", func(*testing.T, *lockedScript) {}, 9},
		{"agent drains", family + "wait", func(_ *testing.T, l *lockedScript) { l.agent.answers <- lostLease }, exitLockLost},
		{"agent ends", family + "wait", func(_ *testing.T, l *lockedScript) { l.agent.end() }, exitLockLost},
		{"agent is silent", stubborn, func(_ *testing.T, l *lockedScript) { l.agent.answers <- shortLease }, exitLockLost},
		{"command is killed", family + "wait", func(_ *testing.T, l *lockedScript) { l.signal(os.Kill) }, exitSignaled},
		{"its group is killed", family + "wait", func(_ *testing.T, l *lockedScript) { _ = syscall.Kill(-l.command, syscall.SIGKILL) }, exitSignaled},
		{"command is stopped", stubborn, func(t *testing.T, l *lockedScript) { stop(t, l, l.command) }, exitLockLost},
		{"its group is stopped", stubborn, func(t *testing.T, l *lockedScript) { stop(t, l, -l.command) }, exitLockLost},
		{"supervisor is stopped", stubborn, func(t *testing.T, l *lockedScript) { stop(t, l, l.supervisor) }, exitLockLost},
		{"supervisor is killed", stubborn, func(_ *testing.T, l *lockedScript) { _ = syscall.Kill(l.supervisor, syscall.SIGKILL) }, exitLockLost},
		{"supervisor is stopped, and command is killed", family + "wait", func(_ *testing.T, l *lockedScript) {
			_ = syscall.Kill(l.supervisor, syscall.SIGSTOP)
			l.signal(os.Kill)
		}, exitSignaled},
		{"both are killed", "trap '' TERM; sleep 600 & ready; wait", func(_ *testing.T, l *lockedScript) {
			l.signal(os.Kill)
			_ = syscall.Kill(l.supervisor, syscall.SIGKILL)
		}, exitSignaled},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := lockScript(t, nil, c.script)
			c.fault(t, l)
			l.requireEnd(t, c.code)
		})
	}
}

func TestLockPassesOnInputSignalsAndExitCode(t *testing.T) {
	testenv.Long(t)
	l := lockScript(t, strings.NewReader("input\n"),
		`trap 'echo reloaded' USR1; ready; cat; echo $HEARSAY_LOCK $HEARSAY_TOKEN >&2; while :; do sleep 0.05; done`)
	l.await(t, "^input$")
	l.signal(syscall.SIGUSR1)
	l.await(t, "^reloaded$")
	testenv.Eventually(t, "the variables", func() bool { return l.errs.String() == "job 7\n" })
	early := l.agent.releases.Load()
	l.signal(syscall.SIGTERM)
	l.requireEnd(t, 128+int(syscall.SIGTERM))
	if early != 0 || l.agent.releases.Load() != 1 {
		t.Errorf("%d releases before the end, and %d after it", early, l.agent.releases.Load())
	}
}

func TestLockPassesOnDescriptors(t *testing.T) {
	testenv.Long(t)
	startScriptedAgent(t)
	r, command := new(running), exec.Command("hearsay", "lock", "job", "--", "sh", "-c", "cat <&3; cat <&4; cat <&5")
	for descriptor := 3; descriptor <= 5; descriptor++ {
		file, err := os.Open(configure(t, "descriptor: %d\n", descriptor))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		command.ExtraFiles = append(command.ExtraFiles, file)
	}
	command.Stdout, command.Stderr = &r.printed, &r.printed
	r.startProcess(t, command)
	r.requireEnd(t, exitDone)
	requireAll(t, r.printed.String(), "descriptor: 3", "descriptor: 4", "descriptor: 5")
}

func TestLockInATerminal(t *testing.T) {
	testenv.Long(t)
	keyboard, terminal := process.OpenTerminal(t)
	l := lockScript(t, terminal, "ready; test -t 0 && exec cat")
	const controlZ, controlC = "\x1a", "\x03"
	fmt.Fprint(keyboard, controlZ+"typed\n")
	l.await(t, "^typed$")
	fmt.Fprint(keyboard, controlC)
	l.requireEnd(t, 128+int(syscall.SIGINT))
}

func TestLockRunsNothingWithoutALockOrAProgram(t *testing.T) {
	testenv.Long(t)
	requireFailure := func(code int, text string, args ...string) {
		t.Helper()
		r, _ := spawnCommand(t, append([]string{"lock", "job"}, args...)...)
		r.requireEnd(t, code)
		requireAll(t, r.errs.String(), text)
	}
	agent, script := startScriptedAgent(t), filepath.Join(t.TempDir(), "script")
	if err := os.WriteFile(script, []byte("#!/missing\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	requireFailure(exitNotExecutable, "give an executable file", "--", filepath.Dir(script))
	if requireFailure(exitNotExecutable, "#!", "--", script); agent.releases.Load() != 1 {
		t.Error("the lock was not released")
	}
	address := socketIn(t, "a")
	t.Setenv(adminVariable, address)
	requireFailure(exitFailure, "no agent is running", "--", "true")
	spawn(t, "a", address, "-expect", "3", "-data-dir", t.TempDir())
	requireFailure(exitNotConverged, "", "-timeout", "50ms", "--", "true")
	waiting, _ := spawnCommand(t, "lock", "job", "--", "true")
	waiting.await(t, "waiting for job")
	waiting.signal(syscall.SIGTERM)
	waiting.requireEnd(t, exitFailure)
}

func TestLockWithAPeriodRecordsOnlyASuccess(t *testing.T) {
	testenv.Long(t)
	const due = `{"due": true, "token": 7}`
	for _, c := range []struct {
		name string
		// run is the answer of the agent, which is empty for one of 0.6.
		run, script string
		code        int
		printed     string
		records     int32
	}{
		{"success", due, "echo done", exitDone, "done\n", 1},
		{"failure", due, "exit 9", 9, "", 0},
		{"interruption", due, "trap 'exit 0' TERM; kill $(cut -d' ' -f4 /proc/$PPID/stat); sleep 600 & wait", exitDone, "", 0},
		{"not due", `{"due": false, "last_run": "2030-01-01T03:00:00Z"}`, "echo done", exitDone, "", 0},
		{"old agent", "", "echo done", exitFailure, "hearsay lock: -every needs an agent of 0.7 or later", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			agent := startScriptedAgent(t)
			agent.run.Store(&c.run)
			command := exec.Command("hearsay", "lock", "job", "-every", "24h", "--", "sh", "-c", c.script)
			r := new(running)
			command.Stdout, command.Stderr = &r.printed, &r.printed
			r.startProcess(t, command)
			r.requireEnd(t, c.code)
			printed := r.printed.String()
			if !strings.HasPrefix(printed, c.printed) || c.printed == "" && printed != "" {
				t.Errorf("the command prints %q, want %q", printed, c.printed)
			}
			if records := agent.records.Load(); records != c.records {
				t.Errorf("%d runs are recorded, want %d", records, c.records)
			}
		})
	}
}
