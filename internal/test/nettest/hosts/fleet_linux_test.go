package hosts

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var (
	fleetSize   = flag.Int("fleet", 0, "number of hosts of TestFleet, up to 250")
	fleetGap    = flag.Duration("gap", 0, "time between the starts of two agents")
	fleetOutage = flag.Duration("outage", time.Minute, "time for which three quarters of the fleet are down")
)

const (
	fleetSeeds = 3
	// An idle fleet is measured for idleTime, after calmTime.
	calmTime, idleTime = 10 * time.Second, 10 * time.Second
)

// fleet is a cluster of many agents with the default settings. It knows their views from their logs, which
// takes less of the processor than streams of events.
type fleet struct {
	*cluster
	mu     sync.Mutex
	agents map[string]*fleetAgent // the running ones, by node ID
	// startedAt is when the last agent began to run.
	startedAt time.Time
	// doubted has the processes that some agent has shown as suspect or dead while they ran.
	doubted map[*fleetAgent]bool
}

type fleetAgent struct {
	cmd        *exec.Cmd
	generation string
	lastLine   string
	// statuses has the status of each member, and counts the number of members with each status.
	statuses map[string]string
	counts   map[string]int
}

// TestFleet is a measurement: "make fleet" runs it, and prints a table.
func TestFleet(t *testing.T) {
	testenv.Long(t)
	if *fleetSize == 0 {
		testenv.NotApplicable(t, "a measurement: run it with make fleet")
	}
	l := newLab(t, *fleetSize, lan4)
	header, rule, labels, cells := fmt.Sprintf("| %d agents |", *fleetSize), "|---|", []string(nil), map[string]string{}
	for _, transport := range transports {
		t.Run(transport, func(t *testing.T) {
			header, rule = header+" "+strings.ToUpper(transport)+" |", rule+"---:|"
			f := &fleet{cluster: newCluster(t, transport, "fleet", l), agents: map[string]*fleetAgent{}, doubted: map[*fleetAgent]bool{}}
			defer f.kill(l.hosts)
			f.measure(func(label string, value float64) {
				if cells[label] == "" {
					labels = append(labels, label)
				}
				t.Logf("%s: %.3g", label, value)
				cells[label] += fmt.Sprintf(" %.3g |", value)
			})
		})
	}
	fmt.Printf("%s\n%s\n", header, rule)
	for _, label := range labels {
		fmt.Printf("| %s |%s\n", label, cells[label])
	}
}

func (f *fleet) measure(report func(label string, value float64)) {
	hosts := f.lab.hosts
	report("start: all see all as up, s after the last start", f.start(hosts).Seconds())
	cpu, _ := f.usage()
	report("CPU of all agents until then, s", cpu)
	<-time.After(calmTime)
	before, _ := f.usage()
	<-time.After(idleTime)
	cpu, memory := f.usage()
	report("running members that any agent has shown as suspect or dead", f.takeDoubted())
	report("idle: resident memory per agent, MB", memory/1e6/float64(len(hosts)))
	report("CPU of all agents, cores", (cpu-before)/idleTime.Seconds())

	askedAt := time.Now()
	if out := hosts[len(hosts)/2].run("hearsay doctor"); !regexp.MustCompile(fmt.Sprint("examined(:| all) ", len(hosts))).MatchString(out) {
		f.t.Error(out)
	}
	report("hearsay doctor examines all, s", time.Since(askedAt).Seconds())

	crashedAt := time.Now()
	f.kill(hosts[len(hosts)-1:])
	report("a crash is known to all, s", f.await("dead", 1).Sub(crashedAt).Seconds())

	lost := hosts[len(hosts)/4:]
	f.kill(lost)
	<-time.After(*fleetOutage)
	report(fmt.Sprintf("%d are killed, and start %.0f s later: all are up, s after the last start", len(lost), fleetOutage.Seconds()), f.start(lost).Seconds())
	report("running members shown as suspect or dead since the crash", f.takeDoubted())
}

// fleetFile is the configuration of an agent.
const fleetFile = `cluster: fleet
transport: %s
udp: {listen: "0.0.0.0:7946", key_file: %[2]s/keys}
quic: {listen: "0.0.0.0:7947", cert_file: "%[2]s/{node_id}.pem", key_file: "%[2]s/{node_id}.key", ca_file: %[2]s/trusted.pem}
`

// start boots hosts, and then starts their agents. It returns the time from the last start until all agents
// of the fleet see each other as up.
func (f *fleet) start(hosts []*host) time.Duration {
	var gates []io.Closer
	for _, h := range hosts {
		f.issue(h.name, f.ca)
		h.writeNames()
		h.write("node.yaml", fmt.Sprintf(fleetFile, f.transport, f.dir), 0o600)
		a := &fleetAgent{statuses: map[string]string{}, counts: map[string]int{}}
		a.cmd = h.command("sh", "-c", "echo >&2; read line; exec hearsay agent -config node.yaml -log-level debug"+f.join(f.lab.hosts[:fleetSeeds]...))
		gate, err := a.cmd.StdinPipe()
		f.must(err)
		gates = append(gates, gate)
		log, err := a.cmd.StderrPipe()
		f.must(err)
		f.must(a.cmd.Start())
		_, err = log.Read(make([]byte, 1)) // the host has booted
		f.must(err)
		f.mu.Lock()
		f.agents[h.name] = a
		f.mu.Unlock()
		go f.readLog(h.name, a, log)
	}
	begin := time.Now()
	for i, gate := range gates {
		if wait := time.Duration(i)**fleetGap - time.Since(begin); wait > 0 {
			<-time.After(wait)
		}
		f.must(gate.Close())
	}
	upAt := f.await("up", len(f.lab.hosts))
	f.mu.Lock()
	defer f.mu.Unlock()
	return upAt.Sub(f.startedAt)
}

func (f *fleet) readLog(id string, a *fleetAgent, log io.Reader) {
	for lines := bufio.NewScanner(log); lines.Scan(); {
		line := lines.Text()
		field := func(name string) string {
			_, rest, _ := strings.Cut(line, " "+name+"=")
			value, _, _ := strings.Cut(rest, " ")
			return value
		}
		f.mu.Lock()
		a.lastLine = line
		if strings.Contains(line, "agent started") {
			f.startedAt = time.Now()
		} else if strings.Contains(line, "member status changed") {
			member, status := field("member"), field("to")
			a.counts[a.statuses[member]]--
			a.counts[status]++
			a.statuses[member] = status
			if member == id {
				a.generation = field("generation")
			}
			if other := f.agents[member]; (status == "suspect" || status == "dead") && other != nil && other.generation == field("generation") {
				f.doubted[other] = true
			}
		}
		f.mu.Unlock()
	}
}

func (f *fleet) takeDoubted() float64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer clear(f.doubted)
	return float64(len(f.doubted))
}

// await returns the time from which all agents see a number of members with a status.
func (f *fleet) await(status string, count int) time.Time {
	for begin, poll := time.Now(), time.Tick(20*time.Millisecond); ; <-poll {
		behind := ""
		f.mu.Lock()
		for id, a := range f.agents {
			if a.counts[status] != count {
				behind = fmt.Sprintf("%s sees %d members as %s, want %d. Its log ends with: %s", id, a.counts[status], status, count, a.lastLine)
				break
			}
		}
		f.mu.Unlock()
		if behind == "" {
			return time.Now()
		}
		if time.Since(begin) > testenv.Hung {
			f.t.Fatalf("after %v, %s", testenv.Hung, behind)
		}
	}
}

// kill kills the agents of some hosts, and waits until they have ended.
func (f *fleet) kill(hosts []*host) {
	f.mu.Lock()
	for _, h := range hosts {
		if a := f.agents[h.name]; a != nil {
			delete(f.agents, h.name)
			_ = a.cmd.Process.Kill() // it may have ended
			defer a.cmd.Wait()
		}
	}
	f.mu.Unlock()
}

// usage returns the CPU time of all agents in seconds, and their resident memory in bytes.
func (f *fleet) usage() (cpu, memory float64) {
	const userTicks, systemTicks, residentPages, ticksPerSecond = 13, 14, 23, 100 // see proc_pid_stat(5)
	for _, a := range f.agents {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", a.cmd.Process.Pid))
		f.must(err)
		number := func(index int) float64 {
			value, err := strconv.ParseFloat(strings.Fields(string(stat))[index], 64)
			f.must(err)
			return value
		}
		cpu += (number(userTicks) + number(systemTicks)) / ticksPerSecond
		memory += number(residentPages) * float64(os.Getpagesize())
	}
	return cpu, memory
}
