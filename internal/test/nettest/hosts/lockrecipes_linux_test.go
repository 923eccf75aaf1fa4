package hosts

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// lockRecipes has the commands of docs/agent/locks.md.
type lockRecipes struct{ client, cron, daemon string }

func lockRecipesOfManual(t *testing.T) lockRecipes {
	const page = "docs/agent/locks.md"
	return lockRecipes{
		client: documented(t, page, `\ncp /usr/share/hearsay/(\S+) /etc/hearsay/\n`),
		cron:   documented(t, page, `\n(?:[\d*]+ ){5}root ([^%\n]*)\n`), // cron would end the command at a percent sign
		daemon: documented(t, page, `\nExecStart=(.*)\nKillMode=mixed\nRestart=always\n`),
	}
}

// The worker's shutdown lasts until the test creates the file "finish".
var lockedPrograms = map[string]string{
	"backup": "#!/bin/sh\necho backing up\n",
	"billing-worker": `#!/bin/sh
trap 'echo stopping >&2; until [ -e finish ]; do sleep 0.1; done; echo finished >&2; exit' TERM
echo working >&2
sleep 600 & wait
`,
}

// The test plays cron and systemd, on three voters and a client with the files of the package.
func TestLockRecipes(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const flags = "-config /etc/hearsay -join n1 -join n2 -leave-timeout 2m"
	l, recipes := newLab(t, 4, lan4), lockRecipesOfManual(t)
	for name, script := range lockedPrograms {
		if err := os.WriteFile(filepath.Join(programs, name), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	l.hosts[0].run("hearsay keygen -file keys")
	l.copyKeys("etc/hearsay/keys")
	var agents []*agent
	for i, role := range []string{"voter.yaml", "voter.yaml", "voter.yaml", recipes.client} {
		for _, name := range []string{"node.yaml", role} {
			l.hosts[i].write("etc/hearsay/"+name, documented(t, "deploy/config/"+name, `(?s)(.*)`), 0o644)
		}
		agents = append(agents, l.hosts[i].agent(flags))
	}
	for _, a := range agents {
		a.await("a lease", func() bool { return a.logCount("has a lease") > 0 })
	}
	voter, client := l.hosts[0], l.hosts[3]
	startUnit := func(h *host) *process.Process {
		return process.StartIn(t, "unit on "+h.name, h.command(strings.Fields(recipes.daemon)...))
	}
	first := startUnit(client)
	first.Await(t, "working")
	second := startUnit(voter)

	l.split(client)
	var jobs []*process.Process
	for _, h := range l.hosts {
		jobs = append(jobs, process.StartIn(t, "cron on "+h.name, h.command("sh", "-c", recipes.cron)))
	}
	<-time.After(10 * time.Second) // most of the outage that the worker's lease outlasts
	agents[0].await("the death of the holder", func() bool { return agents[0].lastStatus(client.name) == hearsay.StatusDead })
	l.heal()
	agents[3].await("the next lease", func() bool { return agents[3].logCount("lease of the quorum again") > 0 })
	if strings.Contains(first.Log(), "stopping") {
		t.Fatal("the partition has ended the worker")
	}
	requireOneRun(t, jobs)

	agents[3].signal(syscall.SIGTERM)
	first.Await(t, "stopping")
	<-time.After(5 * time.Second) // longer than an ordinary lease
	if strings.Contains(second.Log(), "working") {
		t.Fatal("two workers run")
	}
	client.write("finish", "", 0o644)
	first.Await(t, "finished")
	second.Await(t, "working")
	agents[3].awaitEnd()

	restarted := client.agent(flags)
	restarted.await("its join", restarted.hasJoined)
	third := startUnit(client)
	voter.write("finish", "", 0o644)
	second.Send(t, syscall.SIGTERM)
	second.Await(t, "finished")
	third.Await(t, "working")
}

// requireOneRun waits for the commands of cron. That of the host which was cut off has waited for the quorum.
func requireOneRun(t *testing.T, jobs []*process.Process) {
	t.Helper()
	var printed string
	for _, job := range jobs {
		if err := job.AwaitEnd(t); err != nil {
			t.Errorf("a cron job has failed: %v", err)
		}
		printed += job.Log()
	}
	if printed != "backing up\n" {
		t.Errorf("the cron jobs have printed %q", printed)
	}
}
