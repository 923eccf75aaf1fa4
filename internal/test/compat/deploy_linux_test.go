package compat

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// This file has deployments of testdata/service that meet a fault. All members run today's code. The tests act as an operator
// does: with signals, exit codes, /readyz and the command hearsay.

var transports = flag.String("transports", "", "the transports of TestDeploymentsWithFaults, separated by commas (default: one for each scenario)")

const (
	deployedKeys       = 64
	deployedValueBytes = 48 << 10
	deployedShards     = 16
	deployedInterval   = 200 * time.Millisecond
	// haltTime is how long a new member must stay unready. Readiness gives up other needs after 20 probe intervals.
	haltTime = 40 * deployedInterval
)

var (
	oldIDs = []string{"n1", "n2", "n3"}
	newIDs = []string{"new1", "new2", "new3"}
)

func TestDeploymentsWithFaults(t *testing.T) {
	testenv.Long(t)
	today := version{"today", t.TempDir()}
	must(t, process.Build("../../..", today.folder, commandPackage, servicePackage))
	// The clusters mostly wait, so they run at once. t.Parallel would run one for each core.
	var clusters sync.WaitGroup
	for network := range strings.SplitSeq(*transports, ",") {
		for _, s := range []struct {
			name, network string
			test          func(*deployment)
		}{
			{"frozen-successors", "udp", testFrozenSuccessors},
			{"crashed-successors", "quic", testCrashedSuccessors},
			{"small-volume", "tcp", testSmallVolume},
			{"crash-during-replacement", "quic", testCrashDuringReplacement},
			{"open-stream", "tcp", testOpenStream},
			{"long-leave", "udp", testLongLeave},
			{"late-question", "tcp", testLateQuestion},
			{"unseen-state", "udp", testUnseenState},
			{"second-quorum", "udp", testSecondQuorum},
			{"restored-host", "tcp", testRestoredHost},
		} {
			if network != "" {
				s.network = network
			}
			clusters.Go(func() {
				t.Run(s.name+"/"+s.network, func(t *testing.T) { s.test(newDeployment(t, today, s.network)) })
			})
		}
		clusters.Wait()
	}
}

// failingStopTimeout leaves a drain the time to see silent members declared dead. They must not count as absent then.
const failingStopTimeout = 16 * time.Second

// testFrozenSuccessors freezes the new members of a blue-green deployment while the old ones stop.
func testFrozenSuccessors(d *deployment) {
	d.begin(failingStopTimeout)
	d.add(newIDs...)
	d.stopOldDuring(func() { d.signal(syscall.SIGSTOP, newIDs...) })
	d.signal(syscall.SIGCONT, newIDs...)
	// Cluster state is the last reason. It says that the new members happen to have most votes, and a replica of each shard.
	reason := d.awaitRefusal("new1", oldIDs, "quorum|shards|cluster state")
	if strings.Contains(reason, "cluster state") {
		d.requireData()
	}
	d.repeatStopOfOld()
}

// testCrashedSuccessors kills two new members of a blue-green deployment when the old ones stop.
func testCrashedSuccessors(d *deployment) {
	d.begin(failingStopTimeout)
	d.add(newIDs...)
	d.stopOldDuring(func() { d.kill("new2", "new3") })
	d.awaitRefusal("new1", oldIDs, "quorum|shards")
	d.run("new2", "new3")
	d.repeatStopOfOld()
}

// testSmallVolume starts a fourth member on a volume that cannot take its share of the data, and then makes room.
func testSmallVolume(d *deployment) {
	if output, err := exec.Command("unshare", "-m", "true").CombinedOutput(); err != nil {
		testenv.Unavailable(d.t, "a mount namespace needs root and unshare: %v: %s", err, output)
	}
	d.begin(testenv.Hung)
	volume := d.volumeOf("new1")
	must(d.t, os.Mkdir(volume, 0o700))
	const leaveOneMegabyte = `mount -t tmpfs -o size=32m,mode=700 none "$0"; fallocate -l 31m "$0/ballast"; exec "$@"`
	d.wrapper = []string{"unshare", "-m", "sh", "-ec", leaveOneMegabyte, volume}
	d.run("new1")
	d.requireHalt("new1", "cannot store")
	must(d.t, os.Remove(fmt.Sprintf("/proc/%d/root%s/ballast", d.members["new1"].PID(), volume)))
	d.awaitReady("new1")
	d.stop("n1")
	d.discard("new1", "n1")
}

// testCrashDuringReplacement stops a member before its replacement starts. A second voter crashes in between.
func testCrashDuringReplacement(d *deployment) {
	d.begin(testenv.Hung)
	d.stop("n1")
	d.kill("n2")
	d.run("new1")
	d.requireHalt("new1", "no lease of the quorum")
	for _, id := range []string{"n3", "new1"} {
		d.awaitRefusal(id, []string{"n1"}, "quorum")
	}
	d.run("n2")
	d.awaitReady("n2", "new1")
	d.discard("new1", "n1")
}

// testOpenStream stops a member while a client reads a response that never ends. The stop waits for it up to a part of its
// timeout, so that is the default one.
func testOpenStream(d *deployment) {
	d.begin(25 * time.Second)
	stream, err := http.Get("http://" + d.members["n1"].address + "/events")
	must(d.t, err)
	defer stream.Body.Close()
	if stream.StatusCode != http.StatusOK {
		d.t.Fatalf("the stream has the status %s", stream.Status)
	}
	d.stop("n1")
	d.requireKey("/keys/stopped-n1", "goodbye")
}

// testLongLeave is blue-green with more data than a stop can move within the timeout that SIGTERM gives it.
func testLongLeave(d *deployment) {
	d.begin(10 * time.Millisecond)
	d.add(newIDs...)
	commands := map[string]*child{}
	for _, id := range oldIDs {
		commands[id] = d.today.start(d.t, "leave of "+id, "hearsay", "leave", "-admin", d.adminOf(d.members[id]), "-timeout", testenv.Hung.String())
	}
	for _, id := range oldIDs {
		commands[id].checkExit()
		d.members[id].checkExit()
		d.remove(id)
	}
	d.discard("new1", oldIDs...)
}

// testLateQuestion asks about a volume after a stop of all. The others know its member, but not whether it has run meanwhile.
func testLateQuestion(d *deployment) {
	d.begin(testenv.Hung)
	d.add("new1")
	d.stop("n1")
	d.stop("n2", "n3", "new1")
	d.add("n2", "n3", "new1")
	d.awaitRefusal("new1", []string{"n1"}, "clean leave")
	d.add("n1")
	d.stop("n1")
	d.discard("new1", "n1")
}

// testUnseenState lets the new members of a blue-green deployment hear of the old ones, but never get their state, as if the link had
// failed in between. They join through an agent without a quorum.
func testUnseenState(d *deployment) {
	d.begin(testenv.Hung)
	address := d.freeAddress()
	seed := d.startAgent("n4", d.today, d.today, "seeds="+d.ready[0].gossip, d.network+".listen="+address, d.settings[0], d.settings[1])
	seed.operate("wait", "-members", "4")
	d.kill(oldIDs...)
	testenv.Eventually(d.t, "the death of the old members", func() bool {
		view, _ := seed.request("/v1/members", "")
		return strings.Count(string(view), `"dead"`) >= len(oldIDs)
	})
	d.settings = append(d.settings, "seeds="+address)
	d.run(newIDs...)
	d.requireHalt("new1", "the member is new")
	d.awaitRefusal("new1", oldIDs, "no leader")
	d.run(oldIDs...)
	d.awaitReady(slices.Concat(oldIDs, newIDs)...)
	seed.operate("wait", "-members", "7")
	d.stop(oldIDs...)
	d.discard("new1", oldIDs...)
}

// testSecondQuorum lets the new members found a quorum before they meet the old ones. They must not forget that in a restart.
func testSecondQuorum(d *deployment) {
	d.begin(testenv.Hung)
	old := d.ready
	d.ready = nil // so they are no seeds
	d.add(newIDs...)
	d.operate(d.today, d.members["new1"], "join", old[0].gossip)
	for _, id := range newIDs {
		d.awaitRefusal(id, []string{"n1"}, "n1 as running")
		testenv.Eventually(d.t, id+" to see both quorums", func() bool { return strings.Contains(d.members[id].Log(), "two quorums") })
	}
	d.kill(oldIDs...)
	for _, id := range newIDs {
		d.awaitRefusal(id, oldIDs, "n1 was in another quorum")
	}
	d.stop(newIDs...)
	d.add(newIDs...)
	d.awaitRefusal("new1", oldIDs, "n1 was in another quorum")
}

// testRestoredHost starts a host from a copy of its volume, beside a member that has missed the last write.
func testRestoredHost(d *deployment) {
	d.begin(testenv.Hung)
	backup := filepath.Join(d.folder, "backup")
	d.signal(syscall.SIGSTOP, "n2")
	run(d.t, "cp", "-a", d.volumeOf("n2"), backup)
	d.signal(syscall.SIGCONT, "n2")
	// Each version of the file has a later beat of a voter. So the fifth has one that n2 has counted since the copy.
	versions := map[string]bool{}
	testenv.Eventually(d.t, "n3 to hear from n2", func() bool {
		heard, _ := os.ReadFile(filepath.Join(d.volumeOf("n3"), "quorum.beats"))
		versions[string(heard)] = true
		return len(versions) > 5
	})
	d.kill("n3")
	testenv.Eventually(d.t, "a write", func() bool { return d.ready[0].request(0, http.MethodPut, "/keys/last", "confirmed") == "204 " })
	d.kill("n1", "n2")
	must(d.t, os.RemoveAll(d.volumeOf("n2")))
	must(d.t, os.Rename(backup, d.volumeOf("n2")))
	d.run("n2", "n3")
	testenv.Eventually(d.t, "n2 to notice", func() bool { return strings.Contains(d.members["n2"].Log(), "restored from a backup") })
	d.add("n1")
	d.requireKey("/keys/last", "confirmed")
	d.requireData()
}

// deployment is a cluster whose members come and go. Its list ready has all that run, because it provides the seeds.
type deployment struct {
	*serviceCluster
	today version
	// members has the latest process of each ID.
	members map[string]*cacheMember
}

func newDeployment(t *testing.T, today version, network string) *deployment {
	c := newCluster(t, today, network)
	for _, id := range newIDs {
		run(t, today.program("hearsay"), "cert", "node", "-cluster", clusterName, "-dir", filepath.Join(c.folder, "certs"), "-id", id)
	}
	d := &deployment{serviceCluster: newServiceCluster(c), today: today, members: map[string]*cacheMember{}}
	d.settings = []string{fmt.Sprint("probe_interval=", deployedInterval), "pause_tolerance=5s", fmt.Sprint("-shards=", deployedShards)}
	return d
}

func deployedEntry(key int) (path, value string) {
	return fmt.Sprint("/keys/", key), strings.Repeat(fmt.Sprintf("%08d", key), deployedValueBytes/8)
}

// begin starts the old members with a timeout for their stops, and writes the keys and the cluster state.
func (d *deployment) begin(leaveTimeout time.Duration) {
	d.leaveTimeout = leaveTimeout
	d.add(oldIDs...)
	d.leaveTimeout = testenv.Hung
	put := func(path, value string) {
		testenv.Eventually(d.t, "a write of "+path, func() bool { return d.ready[0].request(0, http.MethodPut, path, value) == "204 " })
	}
	for key := range deployedKeys {
		put(deployedEntry(key))
	}
	put("/motto", "moin")
}

// run starts members. One that has run before keeps its address and its volume.
func (d *deployment) run(ids ...string) {
	d.t.Logf("%s start %v", time.Now().Format(time.TimeOnly), ids)
	for _, id := range ids {
		address := d.freeAddress()
		if earlier := d.members[id]; earlier != nil {
			address = earlier.address
		}
		d.members[id] = d.launch(id, d.today, address)
		d.ready = append(d.ready, d.members[id])
	}
}

// add starts members, and waits until they are ready.
func (d *deployment) add(ids ...string) {
	d.run(ids...)
	d.awaitReady(ids...)
}

func (d *deployment) awaitReady(ids ...string) {
	for _, id := range ids {
		m := d.members[id]
		testenv.Eventually(d.t, id+" to be ready", func() bool {
			if m.HasEnded() {
				d.t.Fatalf("%v has ended", m)
			}
			return strings.Contains(m.Log(), d.usableLog) && d.isReady(m)
		})
	}
}

// requireHalt requires that a member gives a reason for not being ready, and is never ready until haltTime later.
func (d *deployment) requireHalt(id, reason string) {
	m := d.members[id]
	probe := func() string {
		answer := m.probe("/readyz")
		if strings.HasPrefix(answer, "200 ") || m.HasEnded() {
			d.t.Fatalf("%v is ready, or has ended: %q", m, answer)
		}
		return answer
	}
	testenv.Eventually(d.t, id+" to say "+reason, func() bool { return strings.Contains(probe(), reason) })
	// A slow machine only makes this check weaker. It cannot make it fail.
	end := time.Now().Add(haltTime)
	testenv.Eventually(d.t, id+" to stay unready", func() bool {
		probe()
		return time.Now().After(end)
	})
}

func (d *deployment) signal(s os.Signal, ids ...string) {
	d.t.Logf("%s %v %v", time.Now().Format(time.TimeOnly), s, ids)
	for _, id := range ids {
		d.members[id].Send(d.t, s)
	}
}

// remove waits for the end of a member, and returns its exit code.
func (d *deployment) remove(id string) int {
	m := d.members[id]
	_ = m.AwaitEnd(d.t) // the exit code has the result
	d.ready = slices.DeleteFunc(d.ready, func(other *cacheMember) bool { return other == m })
	return m.ExitCode()
}

func (d *deployment) kill(ids ...string) {
	d.signal(os.Kill, ids...)
	for _, id := range ids {
		d.remove(id)
	}
}

// stop stops members at once, which must succeed.
func (d *deployment) stop(ids ...string) {
	d.signal(syscall.SIGTERM, ids...)
	for _, id := range ids {
		d.members[id].checkExit()
		d.remove(id)
	}
}

// stopOldDuring stops the old members at the moment of a fault that keeps their data from moving. They must not all succeed.
func (d *deployment) stopOldDuring(fault func()) {
	// However slow the test is, the old members neither notice the fault before their stop, nor stop before the fault.
	d.signal(syscall.SIGSTOP, oldIDs...)
	fault()
	d.signal(syscall.SIGTERM, oldIDs...)
	d.signal(syscall.SIGCONT, oldIDs...)
	var codes []int
	for _, id := range oldIDs {
		codes = append(codes, d.remove(id))
	}
	d.t.Logf("the old members exit with %v", codes)
	if !slices.Contains(codes, 1) {
		d.t.Errorf("no old member reports that its stop has failed: the exit codes are %v", codes)
	}
}

// repeatStopOfOld completes a blue-green deployment whose first stop has failed.
func (d *deployment) repeatStopOfOld() {
	d.add(oldIDs...)
	d.awaitReady(newIDs...)
	d.operate(d.today, d.members["new1"], "wait", "-members", fmt.Sprint(len(d.ready)))
	d.stop(oldIDs...)
	d.discard("new1", oldIDs...)
}

// awaitRefusal asks a member about some volumes until its reason matches a pattern. It must refuse each time.
func (d *deployment) awaitRefusal(asked string, ids []string, pattern string) (reason string) {
	wanted := regexp.MustCompile("keep the volumes: .*(" + pattern + ")")
	return d.serviceCluster.awaitRefusal(d.today, d.members[asked], ids, exitTimedOut, wanted)
}

// discard deletes volumes as soon as a member allows it. The others must then have all data.
func (d *deployment) discard(asked string, ids ...string) {
	d.operate(d.today, d.members[asked], safeToDiscard(ids)...)
	for _, id := range ids {
		must(d.t, os.RemoveAll(d.volumeOf(id)))
	}
	d.requireData()
}

func (d *deployment) requireData() {
	for key := range deployedKeys {
		d.requireKey(deployedEntry(key))
	}
	d.requireKey("/motto", "moin")
}

// requireKey reads at the newest member. Only a failed request is repeated.
func (d *deployment) requireKey(path, value string) {
	m, answer := d.ready[len(d.ready)-1], ""
	testenv.Eventually(d.t, "a read of "+path, func() bool {
		answer = m.request(0, http.MethodGet, path, "")
		return !strings.HasPrefix(answer, "5")
	})
	if answer != "200 "+value {
		d.t.Fatalf("GET %s at %v: %.80q, want %.80q", path, m, answer, value)
	}
}
