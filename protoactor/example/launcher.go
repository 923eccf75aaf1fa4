package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
)

// child is a member that the launcher has started.
type child struct {
	id, url, gossip string
	pid             int
}

// launch runs three members as processes until ctx ends. In production, systemd or Kubernetes does this.
func launch(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var children []child
	var seeds []string
	for _, id := range []string{"actors-1", "actors-2", "actors-3"} {
		c, err := startChild(ctx, &running, id, seeds)
		if ctx.Err() != nil {
			return nil
		} else if err != nil {
			return fmt.Errorf("%s has not started: %w", id, err)
		}
		children, seeds = append(children, c), append(seeds, c.gossip)
	}
	fmt.Println()
	for _, c := range children {
		fmt.Printf("%s is process %d at %s\n", c.id, c.pid, c.url)
	}
	fmt.Printf(advice, children[0].url, children[1].url, children[2].pid, children[2].id, strings.Join(seeds[:2], ","))
	running.Wait()
	return nil
}

const advice = `
Increment a counter through two members. The response names the member that runs the actor:

    curl -X POST %[1]s/counters/alice
    curl -X POST %[2]s/counters/alice

Disturb %[4]s with a pause, a leave or a crash, and count again:

    kill -STOP %[3]d; sleep 12; kill -CONT %[3]d
    kill %[3]d
    kill -9 %[3]d

Start it again on new ports, from the protoactor directory:

    go run ./example member -id %[4]s -seeds %[5]s

Ctrl-C stops the members that were started here.

`

// startChild starts a member that runs until ctx ends, and waits until it is ready.
func startChild(ctx context.Context, running *sync.WaitGroup, id string, seeds []string) (child, error) {
	program, err := os.Executable()
	if err != nil {
		return child{}, err
	}
	cmd := exec.CommandContext(ctx, program, "member", "-id", id, "-seeds", strings.Join(seeds, ","))
	cmd.WaitDelay = stopTimeout // then it is killed
	cmd.Cancel = func() error {
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
			return cmd.Process.Kill() // Windows has no SIGTERM
		}
		return nil
	}
	ready, err := cmd.StdoutPipe()
	if err != nil {
		return child{}, err
	}
	log, err := cmd.StderrPipe()
	if err != nil {
		return child{}, err
	}
	if err := cmd.Start(); err != nil {
		return child{}, err
	}
	running.Go(func() {
		for lines := bufio.NewReader(log); ; {
			line, err := lines.ReadString('\n')
			if err != nil {
				break
			}
			fmt.Fprint(os.Stderr, id, ": ", line)
		}
		_ = cmd.Wait() // the state has the result
		fmt.Printf("%s exited: %v\n", id, cmd.ProcessState)
	})
	c := child{id: id, pid: cmd.Process.Pid}
	_, err = fmt.Fscanln(ready, &c.url, &c.gossip)
	return c, err
}
