//go:build unix

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestLauncherStartsAndEndsThreeMembers(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	cmd := process.Self(role + "=main")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	launcher := process.StartPipedIn(t, "the launcher", cmd)
	killAll := func() { _ = syscall.Kill(-launcher.PID(), syscall.SIGKILL) }
	defer context.AfterFunc(testenv.Context(t), killAll)()
	defer func() {
		if t.Failed() {
			killAll()
		}
	}()

	var children []child
	var urls []string
	lines := bufio.NewScanner(launcher.Output)
	for lines.Scan() && !strings.HasPrefix(lines.Text(), "Ctrl-C") {
		var c child
		if _, err := fmt.Sscanf(lines.Text(), "%s is process %d at %s", &c.id, &c.pid, &c.url); err == nil {
			children = append(children, c)
		} else if _, url, ok := strings.Cut(lines.Text(), "curl -X POST "); ok {
			urls = append(urls, url)
		}
	}
	if len(children) != 3 || len(urls) != 2 {
		t.Fatalf("the launcher has printed the members %v and the URLs %v", children, urls)
	}
	// On a busy machine, the last member may still take over the counter.
	for limit := testenv.Deadline(); ; {
		first, err1 := count(t.Context(), http.DefaultClient, urls[0])
		second, err2 := count(t.Context(), http.DefaultClient, urls[1])
		if err1 == nil && err2 == nil && second.Count == first.Count+1 {
			break
		} else if time.Now().After(limit) {
			t.Fatalf("got %+v (%v), and then %+v (%v)", first, err1, second, err2)
		}
	}
	if _, err := count(t.Context(), http.DefaultClient, urls[0]+"%ff"); err == nil || !strings.HasPrefix(err.Error(), "400") {
		t.Errorf("a name that is not UTF-8: %v", err)
	}

	launcher.Send(t, syscall.SIGINT) // only the launcher, which must pass it on
	var rest string
	for lines.Scan() {
		rest += lines.Text() + "\n"
	}
	if err := launcher.Wait(); err != nil || strings.Count(rest, "exited: exit status 0") != 3 {
		t.Errorf("the launcher has ended with %v, after:%s", err, rest)
	}
	for _, c := range children {
		if err := syscall.Kill(c.pid, 0); !errors.Is(err, syscall.ESRCH) {
			t.Errorf("%s outlives the launcher", c.id)
		}
	}
}
