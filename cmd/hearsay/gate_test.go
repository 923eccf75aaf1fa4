//go:build unix

package main

import (
	"net"
	"strings"
	"syscall"
	"testing"
)

// spawnCluster starts the agents a, b and c. It returns them and the configuration
// file for an observer.
func spawnCluster(t *testing.T) (a, b, c *process, file string) {
	t.Helper()
	a = spawn(t, "a", socketIn(t, "a"))
	b = spawn(t, "b", socketIn(t, "b"), "-join", a.bound)
	c = spawn(t, "c", socketIn(t, "c"), "-join", a.bound)
	b.await(t, "agent joined")
	c.await(t, "agent joined")
	file = configure(t, "transport: udp\nseeds: ['%s']\nprobe_interval: 100ms\nudp: {listen: '127.0.0.1:0', insecure: true}\n", a.bound)
	return a, b, c, file
}

// kill ends an agent without a leave.
func (p *process) kill(t *testing.T) {
	t.Helper()
	if err := p.command.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	p.end(t)
}

func TestMembersFailsRightAfterMemberIsKilled(t *testing.T) {
	_, b, c, file := spawnCluster(t)
	mustRun(t, "members", "-config", file, "-timeout", "1m")
	c.kill(t)
	requireFailure(t, exitNotConverged, "no answer from c (dead)", "members", "-config", file, "-timeout", "1m")
	// The cluster has detected the crash.
	requireFailure(t, exitNotConverged, "no answer from c (dead)", "members", "-admin", b.address, "-timeout", "1m")
	requireFailure(t, exitNotConverged, "2 members are up, 3 are required", "wait", "-members", "3", "-config", file, "-timeout", "300ms")
}

// The observer gives up before any member can suspect the killed one.
func TestMembersNeedsAnswerOfEachMember(t *testing.T) {
	slow := []string{"-set", "probe_interval=1m", "-set", "gossip_interval=10ms"}
	a := spawn(t, "a", socketIn(t, "a"), slow...)
	b := spawn(t, "b", socketIn(t, "b"), append(slow, "-join", a.bound)...)
	b.await(t, "agent joined")
	file := configure(t, "transport: udp\nseeds: ['%s']\nprobe_interval: 1m\ngossip_interval: 10ms\nudp: {listen: '127.0.0.1:0', insecure: true}\n", a.bound)
	mustRun(t, "members", "-config", file, "-timeout", "1m")
	b.kill(t)
	requireFailure(t, exitNotConverged, "not all members have confirmed the view within 1s", "members", "-config", file, "-timeout", "1s")
	requireFailure(t, exitNotConverged, "not all have confirmed", "wait", "-members", "2", "-config", file, "-timeout", "1s")
}

func TestWaitSucceedsWhenRestartedMemberIsBack(t *testing.T) {
	a, b, c, file := spawnCluster(t)
	if err := c.command.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if code := c.end(t); code != exitDone {
		t.Fatalf("exit code %d:\n%s", code, &c.log)
	}
	mustRun(t, "members", "-config", file, "-timeout", "1m") // c has left
	sources := [][]string{{"-config", file}, {"-admin", b.address}}
	ended := make(chan string, len(sources))
	for _, source := range sources {
		requireFailure(t, exitNotConverged, "2 members are up, 3 are required; c is ",
			append([]string{"wait", "-members", "3", "-up", "c", "-timeout", "500ms"}, source...)...)
		go func() {
			var out, errs strings.Builder
			run(testContext(t), append([]string{"wait", "-members", "3", "-up", "c"}, source...), &out, &errs)
			ended <- out.String() + errs.String()
		}()
	}
	spawn(t, "c", socketIn(t, "c"), "-join", a.bound)
	for range sources {
		if text := <-ended; text != "3 members have the same view\n" {
			t.Errorf("wait prints %q", text)
		}
	}
}

func TestMembersOfNodeWithoutClusterHasItsOwnExitCode(t *testing.T) {
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	p := spawn(t, "x", socketIn(t, "x"), "-set", "seeds="+silent.LocalAddr().String())
	requireFailure(t, exitNotJoined, "node x is in no cluster", "members", "-admin", p.address, "-timeout", "100ms")
	requireFailure(t, exitNotConverged, "node x: joining", "wait", "-admin", p.address, "-timeout", "100ms")
}
