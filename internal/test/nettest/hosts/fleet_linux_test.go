package hosts

import (
	"bufio"
	"cmp"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var (
	fleetSize   = flag.Int("fleet", 0, "number of hosts of TestFleet, up to 250")
	fleetSeeds  = flag.Int("seeds", 3, "number of seeds")
	fleetGap    = flag.Duration("gap", 0, "time between the starts of two agents")
	fleetOutage = flag.Duration("outage", time.Minute, "time for which three quarters of the fleet are down")
	fleetCores  = flag.Int("cores", 0, "number of cores that all agents share; 0 means all")
	fleetQuota  = flag.Int("quota", 0, "CPU limit of each agent in thousandths of a core, from 10; 0 means none")
	fleetShort  = flag.Bool("short-fleet", false, "leave out doctor and the single crash, and end the outage when all know of it")
	fleetLogs   = flag.String("logs", "", "folder for the logs of the agents")
)

// fleetTransports are the columns of the table. The others are compared with the first.
var fleetTransports = []string{"udp", "quic", "tcp"}

// After a start, the fleet gets calmTime to make its connections, and to declare any death that the start has caused.
// An idle fleet is measured for idleTime.
const calmTime, idleTime = 10 * time.Second, 10 * time.Second

// fleet is a cluster of many agents with the default settings. It knows their views from their logs, which
// takes less of the processor than streams of events.
type fleet struct {
	*cluster
	mu     sync.Mutex
	agents map[string]*fleetAgent // the running ones, by node ID
	// startedAt is when the last agent began to run.
	startedAt time.Time
	// shownAs has the processes that some agent has shown with a status while they ran.
	shownAs map[string]map[*fleetAgent]bool
	// flags are further ones for each agent.
	flags  string
	quotas map[*host]*quota
	report func(label string, value float64)
}

type fleetAgent struct {
	process    *process.Process
	generation string
	lastLine   string
	// statuses has the status of each member, and counts the number of members with each status.
	statuses map[string]string
	counts   map[string]int
	// leaseGaps has the gaps in its lease of the quorum.
	leaseGaps []time.Duration
}

// TestFleet is a measurement: "make measure NAME=fleet" runs it, and prints a table.
//
// The performance target is that 200 agents start and restart over QUIC in at most 2.5 times the time and CPU of UDP.
// They do when timed from the first launch, but not always from the last.
func TestFleet(t *testing.T) {
	testenv.Long(t)
	if *fleetSize == 0 {
		testenv.NotApplicable(t, "a measurement: run it with make measure NAME=fleet")
	}
	if *fleetSeeds < 1 || *fleetSeeds > *fleetSize/4 {
		t.Fatalf("%d seeds: give 1 to a quarter of the agents, because the others are killed", *fleetSeeds)
	}
	l := newLab(t, *fleetSize, lan4)
	quotas := newQuotas(t, l, *fleetQuota)
	var labels []string
	rows := map[string]map[string]float64{}
	for _, transport := range fleetTransports {
		t.Run(transport, func(t *testing.T) {
			f := &fleet{
				cluster: newCluster(t, transport, "fleet", l), agents: map[string]*fleetAgent{}, quotas: quotas,
				shownAs: map[string]map[*fleetAgent]bool{"suspect": {}, "dead": {}},
			}
			f.report = func(label string, value float64) {
				if rows[label] == nil {
					labels, rows[label] = append(labels, label), map[string]float64{}
				}
				t.Logf("%s: %.3g", label, value)
				rows[label][transport] = value
			}
			defer f.kill(l.hosts)
			f.measure()
		})
	}
	fmt.Printf("| agents: %d, seeds: %d, cores: %d", *fleetSize, *fleetSeeds, cmp.Or(*fleetCores, runtime.NumCPU()))
	if *fleetQuota > 0 {
		fmt.Printf(", quota: %dm", *fleetQuota)
	}
	fmt.Print(" | UDP | QUIC | TCP | QUIC / UDP | TCP / UDP |\n|---|---:|---:|---:|---:|---:|\n")
	for _, label := range labels {
		fmt.Printf("| %s | %s |\n", label, strings.Join(fleetCells(rows[label]), " | "))
	}
}

// fleetCells returns the value of each transport that has one, and their ratios to UDP.
func fleetCells(values map[string]float64) (cells []string) {
	for _, transport := range fleetTransports {
		cell := ""
		if value, ok := values[transport]; ok {
			cell = fmt.Sprintf("%.3g", value)
		}
		cells = append(cells, cell)
	}
	for _, transport := range fleetTransports[1:] {
		cell := ""
		if values["udp"] != 0 && values[transport] != 0 {
			cell = fmt.Sprintf("%.2f", values[transport]/values["udp"])
		}
		cells = append(cells, cell)
	}
	return cells
}

func (f *fleet) measure() {
	hosts := f.lab.hosts
	f.measureStart("start", hosts)
	before := f.cpuTime() // a short run needs this time, too: on a slow machine, the crowd has not ended yet
	<-time.After(idleTime)
	f.report("idle: CPU of all agents, cores", (f.cpuTime()-before)/idleTime.Seconds())
	f.report("idle: resident memory per agent, MB", f.memory()/1e6/float64(len(hosts)))
	if !*fleetShort {
		f.measureRunning()
	}
	lost, killedAt := hosts[len(hosts)/4:], time.Now()
	f.kill(lost)
	f.await("up", len(hosts)-len(lost)) // agents forget some of so many dead members
	f.report(fmt.Sprintf("%d are killed: known to all, s", len(lost)), f.await("suspect", 0).Sub(killedAt).Seconds())
	if !*fleetShort {
		<-time.After(*fleetOutage - time.Since(killedAt))
	}
	f.reportDoubted("outage")
	f.measureStart(fmt.Sprintf("return of %d", len(lost)), lost)
}

// measureStart measures the start of some hosts.
func (f *fleet) measureStart(name string, hosts []*host) {
	gates := f.boot(hosts)
	countsBefore := f.count(f.lab.hosts[:len(f.lab.hosts)-len(hosts)])
	before := f.cpuTime()
	begin := time.Now()
	f.report(name+": all see all as up, s after the last start", f.start(gates).Seconds())
	// Agents that are busy with each other delay the last start.
	f.report(name+": all see all as up, s after the first start", time.Since(begin).Seconds())
	f.report(name+": CPU of all agents until then, s", f.cpuTime()-before)
	<-time.After(calmTime)
	f.report(fmt.Sprintf("%s: CPU of all agents until %.0f s later, s", name, calmTime.Seconds()), f.cpuTime()-before)
	for i, count := range f.count(f.lab.hosts) {
		f.report(name+": "+fleetCounters[i].label+" per agent", (count-countsBefore[i])/float64(len(f.lab.hosts)))
	}
	f.reportDoubted(name)
}

// measureRunning measures a fleet that has started.
func (f *fleet) measureRunning() {
	hosts := f.lab.hosts
	askedAt := time.Now()
	if out := hosts[len(hosts)/2].run("hearsay doctor"); !regexp.MustCompile(fmt.Sprint("examined(:| all) ", len(hosts))).MatchString(out) {
		f.t.Error(out)
	}
	f.report("hearsay doctor examines all, s", time.Since(askedAt).Seconds())

	crashedAt := time.Now()
	f.kill(hosts[len(hosts)-1:])
	f.report("a crash is known to all, s", f.await("dead", 1).Sub(crashedAt).Seconds())
}

// fleetFile is the configuration of an agent.
const fleetFile = `cluster: fleet
transport: %s
udp: {listen: "0.0.0.0:7946", key_file: %[2]s/keys}
quic: {listen: "0.0.0.0:7947", cert_file: "%[2]s/{node_id}.pem", key_file: "%[2]s/{node_id}.key", ca_file: %[2]s/trusted.pem}
tcp: {listen: "0.0.0.0:7946"}
`

// boot boots hosts. The agent of each starts when its gate is closed.
func (f *fleet) boot(hosts []*host) (gates []io.Closer) {
	for _, h := range hosts {
		f.issue(h.name, f.ca)
		h.writeNames()
		h.write("node.yaml", fmt.Sprintf(fleetFile, f.transport, f.dir), 0o600)
		a := &fleetAgent{statuses: map[string]string{}, counts: map[string]int{}}
		command := []string{"sh", "-c", "exec 2>&1; echo; read line; exec hearsay agent -config node.yaml -log-level debug" + f.flags + f.join(f.lab.hosts[:*fleetSeeds]...)}
		if *fleetCores > 0 {
			command = append([]string{"taskset", "-c", f.firstCores(*fleetCores)}, command...)
		}
		a.process = process.StartPipedIn(f.t, h.name, h.command(command...))
		gates = append(gates, a.process.Input)
		_, err := a.process.Output.Read(make([]byte, 1)) // the host has booted
		f.must(err)
		f.mu.Lock()
		f.agents[h.name] = a
		f.mu.Unlock()
		if q := f.quotas[h]; q != nil {
			f.must(q.add(a.process.PID()))
		}
		go f.readLog(h.name, a, f.keepLog(h, a.process.Output))
	}
	return gates
}

// firstCores returns the list of the first cores on which the test may run.
func (f *fleet) firstCores(count int) string {
	var allowed unix.CPUSet
	f.must(unix.SchedGetaffinity(0, &allowed))
	var cores []string
	for core := 0; len(cores) < min(count, allowed.Count()); core++ {
		if allowed.IsSet(core) {
			cores = append(cores, strconv.Itoa(core))
		}
	}
	return strings.Join(cores, ",")
}

// keepLog returns a reader of a log that also appends it to a file, if the flag asks for that.
func (f *fleet) keepLog(h *host, log io.Reader) io.Reader {
	if *fleetLogs == "" {
		return log
	}
	file, err := os.OpenFile(filepath.Join(*fleetLogs, f.transport+"-"+h.name+".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	f.must(err)
	f.t.Cleanup(func() { _ = file.Close() })
	return io.TeeReader(log, file)
}

// start opens gates. It returns the time from the last start until all agents of the fleet see each other as up.
func (f *fleet) start(gates []io.Closer) time.Duration {
	begin := time.Now()
	for i, gate := range gates {
		if wait := time.Duration(i)**fleetGap - time.Since(begin); wait > 0 {
			<-time.After(wait)
		}
		f.must(gate.Close())
	}
	upAt := f.await("up", len(f.agents))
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
		} else if strings.Contains(line, "has a lease of the quorum") {
			a.counts[leased] = 1
			if gap, err := time.ParseDuration(field("gap")); err == nil {
				a.leaseGaps = append(a.leaseGaps, gap)
			}
		} else if strings.Contains(line, "member status changed") {
			member, status := field("member"), field("to")
			a.counts[a.statuses[member]]--
			a.counts[status]++
			a.statuses[member] = status
			if member == id {
				a.generation = field("generation")
			}
			if other := f.agents[member]; f.shownAs[status] != nil && other != nil && other.generation == field("generation") {
				f.shownAs[status][other] = true
			}
		}
		f.mu.Unlock()
	}
}

// reportDoubted reports the running members that any agent has shown as suspect or dead since the last call.
func (f *fleet) reportDoubted(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, status := range []string{"suspect", "dead"} {
		f.report(name+": running members shown as "+status, float64(len(f.shownAs[status])))
		clear(f.shownAs[status])
	}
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
			_ = a.process.Signal(os.Kill) // it may have ended
			defer a.process.Kill()
		}
	}
	f.mu.Unlock()
}

// cpuTime returns the CPU time of all agents in seconds. The ticks of /proc would lose 10 ms of each.
func (f *fleet) cpuTime() (seconds float64) {
	for _, a := range f.agents {
		var used unix.Timespec
		clock := int32(^a.process.PID()<<3 | 2) // as clock_getcpuclockid(3) computes it
		f.must(unix.ClockGettime(clock, &used))
		seconds += time.Duration(used.Nano()).Seconds()
	}
	return seconds
}

// memory returns the resident memory of all agents, in bytes.
func (f *fleet) memory() (bytes float64) {
	for _, a := range f.agents {
		statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", a.process.PID()))
		f.must(err)
		pages, err := strconv.ParseFloat(strings.Fields(string(statm))[1], 64)
		f.must(err)
		bytes += pages * float64(os.Getpagesize())
	}
	return bytes
}

// fleetCounters explain the cost of a start.
var fleetCounters = [...]struct {
	label  string
	metric *regexp.Regexp
}{
	{"envelopes sent", regexp.MustCompile(`(?m)^hearsay_transport_sent_total\S* (\S+)`)},
	{"handshakes", regexp.MustCompile(`(?m)^hearsay_transport_handshakes_total\S* (\S+)`)},
	{"failed handshakes", regexp.MustCompile(`(?m)^hearsay_transport_handshakes_failed_total\S* (\S+)`)},
	{"malformed envelopes", regexp.MustCompile(`(?m)^hearsay_transport_dropped_total\S*"malformed"\S* (\S+)`)},
}

// count returns the sums of fleetCounters over the agents of some hosts.
func (f *fleet) count(hosts []*host) (sums [len(fleetCounters)]float64) {
	for _, h := range hosts {
		client, err := admin.NewClient("unix://" + filepath.Join(h.dir, "run/hearsay/admin.sock"))
		f.must(err)
		metrics, err := client.Metrics(f.t.Context())
		client.Close()
		f.must(err)
		for i, counter := range fleetCounters {
			match := counter.metric.FindSubmatch(metrics)
			if match == nil {
				f.t.Fatalf("%s has no metric that matches %s", h.name, counter.metric)
			}
			value, err := strconv.ParseFloat(string(match[1]), 64)
			f.must(err)
			sums[i] += value
		}
	}
	return sums
}
