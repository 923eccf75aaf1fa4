package hosts

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// serviceAddress is that of the manifests. It is free, because each host has its own network.
const serviceAddress = ":8080"

// instance is a workload on a host: a pod, or a service of systemd.
type instance struct {
	workload
	t    *testing.T
	host *host
	// enterGroup is the result of newMemoryGroup, or nil.
	enterGroup []string
	agent      atomic.Pointer[agent]
	// service is nil while the service beside the agent does not run.
	service atomic.Pointer[http.Server]
	// restarts is raised at the beginning and at the end of a restart.
	restarts atomic.Int64
	flushes  atomic.Int64
}

func (i *instance) isSteadySince(restarts int64) bool {
	return restarts%2 == 0 && i.restarts.Load() == restarts
}

func (i *instance) must(err error) {
	i.t.Helper()
	if err != nil {
		i.t.Fatalf("%s: %v", i.host.name, err)
	}
}

// start starts the agent and the service beside it. The host has the key.
func (i *instance) start() {
	i.t.Helper()
	inHost := func(path string) string { return filepath.Join(i.host.dir, path) }
	for name, text := range i.files {
		i.host.write("etc/hearsay/"+name, text, 0o644)
	}
	i.must(os.Chown(inHost("etc/hearsay/keys"), i.user, i.user))
	for _, folder := range append([]string{"run/hearsay"}, i.temporary...) {
		i.must(os.RemoveAll(inHost(folder)))
	}
	for _, folder := range slices.Concat(i.lasting, i.temporary) {
		i.must(errors.Join(os.MkdirAll(inHost(folder), 0o755), os.Chown(inHost(folder), i.user, i.user)))
	}
	if !slices.Contains(i.temporary, "/run/hearsay") { // where the test looks for the socket
		i.must(os.Symlink(fmt.Sprint("../tmp/hearsay-", i.user), inHost("run/hearsay")))
	}
	command := i.confined(i.argv...)
	if i.isProcess1 {
		command.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	}
	if i.hasService && i.service.Load() == nil {
		i.startService()
	}
	i.agent.Store(i.host.launch(command))
}

// confined returns a command with the mounts, the user and the limits of the workload.
func (i *instance) confined(command ...string) *exec.Cmd {
	script := append([]string{"mount -n -t proc proc /proc"}, i.enterGroup...)
	for _, folder := range slices.Concat(i.lasting, i.temporary) {
		script = append(script, fmt.Sprintf("mount -n --no-canonicalize --bind .%s %[1]s", folder))
	}
	if i.isReadOnly {
		script = append(script, "for folder in / /etc /run /var/lib; do mount -n -o remount,bind,ro $folder; done")
	}
	script = append(script, "cd /", `exec "$@"`)
	return i.host.command(slices.Concat(
		[]string{"unshare", "--mount", "sh", "-ec", strings.Join(script, "\n"), "sh"},
		[]string{"setpriv", fmt.Sprint("--reuid=", i.user), fmt.Sprint("--regid=", i.user), "--clear-groups"}, i.restrictions,
		[]string{"env", "-i", "PATH=/usr/local/bin"}, i.environ, command)...)
}

// run runs a command beside the agent, as "kubectl exec" does.
func (i *instance) run(command ...string) error {
	if output, err := i.confined(command...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", command, err, output)
	}
	return nil
}

func (i *instance) startService() {
	i.t.Helper()
	routes := http.NewServeMux()
	routes.HandleFunc("GET /health", func(http.ResponseWriter, *http.Request) {})
	routes.HandleFunc("POST /flush", func(http.ResponseWriter, *http.Request) { i.flushes.Add(1) })
	server := &http.Server{Handler: routes}
	i.must(i.host.inNetwork(func() error {
		listener, err := net.Listen("tcp4", serviceAddress)
		if err == nil {
			go func() { _ = server.Serve(listener) }()
		}
		return err
	}))
	i.t.Cleanup(func() { _ = server.Close() })
	i.service.Store(server)
}

// stop stops the workload as its supervisor does.
func (i *instance) stop() {
	i.t.Helper()
	a := i.agent.Load()
	var service sync.WaitGroup
	defer service.Wait()
	if i.serviceLinger > 0 {
		service.Go(func() {
			<-time.After(i.serviceLinger)
			_ = i.service.Swap(nil).Close()
		})
	}
	defer time.AfterFunc(i.grace, a.kill).Stop()
	if len(i.preStop) > 0 {
		i.must(i.run(i.preStop...))
	}
	if a.leave(); a.process.ExitCode() != 0 {
		i.t.Errorf("%s has ended with %v\n%s", a.id, a.process.Wait(), a.lastLines())
	}
}

// checkUsage compares the agent's memory at its peak, and its file, with their limits.
func (i *instance) checkUsage() {
	i.t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", i.agent.Load().process.PID()))
	i.must(err)
	peak := parseSize(i.t, string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1])+"KiB")
	file, err := os.Stat(filepath.Join(i.host.dir, "var/lib/hearsay/kv.db"))
	i.must(err)
	report := i.t.Logf
	if peak >= i.memory || i.volume > 0 && 2*file.Size() > i.volume { // a compaction writes a second file
		report = i.t.Errorf
	}
	report("%s: at most %d of %d MiB resident, and a file of %d MiB", i.host.name, peak>>20, i.memory>>20, file.Size()>>20)
}

// newMemoryGroup makes a control group in which the kernel kills a process above the limit. It returns the commands that move
// a shell on a host into it, where "ip netns exec" has hidden all groups.
func newMemoryGroup(t *testing.T, name string, limit int64) []string {
	own, err := os.ReadFile("/proc/self/cgroup")
	// In version 2, a group that has processes cannot have limited groups below it.
	root, path, kind, file := "/sys/fs/cgroup", "/"+name, "cgroup2", "memory.max"
	if version1 := regexp.MustCompile(`(?m)^\d+:memory:(.*)$`).FindSubmatch(own); version1 != nil {
		root, path, kind, file = root+"/memory", string(version1[1])+path, "cgroup -o memory", "memory.limit_in_bytes"
	}
	t.Cleanup(func() { _ = os.Remove(root + path) })
	if err := errors.Join(err, os.Mkdir(root+path, 0o755), os.WriteFile(filepath.Join(root, path, file), fmt.Append(nil, limit), 0o644)); err != nil {
		testenv.Unavailable(t, "-full needs a control group in which root can limit the memory: %v", err)
	}
	return []string{"mount -n -t " + kind + " none /sys/fs/cgroup", "echo 0 >/sys/fs/cgroup" + path + "/cgroup.procs"}
}
