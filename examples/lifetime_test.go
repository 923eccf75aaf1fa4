package examples_test

import (
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/examples/internal/processes"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// A service whose seed is silent says so, gives no empty list as an answer, and stops on SIGTERM. The test also
// tries the commands, to build the program only once.
func TestServiceThatCannotJoin(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	program := build(t, "silences")
	seed, web, dir := silentSeed(t).LocalAddr().String(), "127.0.0.1:"+process.ReservePort(t), filepath.Join(t.TempDir(), "data")
	p := start(t, program, "-config", "silences/silences.yaml", "-data-dir", dir,
		"seeds="+seed, "udp.listen=127.0.0.1:0", "services=http="+web)
	p.Await(t, `seed not responding.*`+seed)
	answer, err := (&http.Client{Timeout: testenv.Hung}).Get("http://" + web + "/silences")
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	if answer.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("GET /silences: %s", answer.Status)
	}
	terminate(t, p)
	if files, err := os.ReadDir(dir); len(files) == 0 {
		t.Errorf("the data directory has no file: %v", err)
	}
	checkCommands(t, program)
}

// checkCommands runs two members without seeds on a host whose HEARSAY_ADMIN is meant for an agent. Each must answer commands at
// an address of its own, and keep no files without -data-dir.
func checkCommands(t *testing.T, program string) {
	t.Helper()
	dir, agent := t.TempDir(), "tcp://127.0.0.1:"+process.ReservePort(t)
	members := map[string]*process.Process{}
	for _, id := range []string{"a", "b"} {
		cmd := exec.Command(program, "-config", "", "cluster=silences", "node_id="+id, "udp.listen=127.0.0.1:0", "udp.insecure=true",
			"services=http=127.0.0.1:"+process.ReservePort(t))
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "HEARSAY_ADMIN="+agent)
		members[id] = process.StartIn(t, id, cmd)
		if processes.AdminOf(t, members[id]) == agent {
			t.Fatalf("%s has taken the agent's address", id)
		}
	}
	for id, member := range members {
		processes.DoctorAndLeave(t, member, processes.AdminOf(t, member), id)
	}
	if files, err := os.ReadDir(dir); len(files) > 0 || err != nil {
		t.Errorf("the members have left the files %v, %v", files, err)
	}
}

// silentSeed returns a socket that nothing reads.
func silentSeed(t *testing.T) *net.UDPConn {
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	return socket
}

// terminate stops a program as a service manager does, and requires that it exits with status 0.
func terminate(t *testing.T, program *process.Process) {
	t.Helper()
	if runtime.GOOS == "windows" {
		testenv.NotApplicable(t, "Windows has no SIGTERM")
	}
	program.Stop(t, syscall.SIGTERM)
}
