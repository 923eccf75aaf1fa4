//go:build unix

package compat

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// testServiceUpgrade upgrades a service of package app one member at a time, and downgrades it again, at the pace of /readyz.
// Clients write and read meanwhile, as in testMapUpgrade. In each mix of the versions, all parts of the service must work.
// Before that, the upgrade of one member is rolled back.
func testServiceUpgrade(c *cluster, released, today version) {
	s := startService(c, released)
	s.start(cacheIDs[0], today, s.stopOldest())
	s.eachKey(s.write)
	s.start(cacheIDs[0], released, s.stop(len(s.ready)-1))
	s.checkParts()
	s.eachKey(s.verify)
	for _, step := range []struct{ own, other version }{{today, released}, {released, today}} {
		for range cacheIDs {
			id := s.ready[0].id
			address := s.stopOldest()
			s.checkDiscard(today, id)
			s.start(id, step.own, address)
			s.checkParts()
			s.checkCommands(step.other, released)
		}
		s.eachKey(s.verify)
	}
	s.stopAll()
	c.t.Logf("%d confirmed writes of each client", s.writers[0].writes)
}

// testServiceAtOnce ends all members for each change, so that no peer supplies what a version fails to read from the other's
// files. It upgrades and downgrades after a stop, and again after a crash.
func testServiceAtOnce(c *cluster, released, today version) {
	s := startService(c, released)
	restart := func(v version) {
		s.restartAll(v) // kills the members that run
		s.checkParts()
		s.eachKey(s.write)
	}
	for _, v := range []version{today, released} {
		s.stopAll()
		restart(v)
	}
	restart(today)
	restart(released)
	s.eachKey(s.verify)
	s.stopAll()
}

// testServiceOnNewHosts replaces the first member of the previous release after its stop, and the others by blue-green. No volume
// may need -abandon.
func testServiceOnNewHosts(c *cluster, released, today version) {
	s := startService(c, released)
	s.stopOldest()
	s.start("new1", today, s.freeAddress())
	s.checkDiscard(today, cacheIDs[0])
	s.start("new2", today, s.freeAddress())
	s.start("new3", today, s.freeAddress())
	s.stopOldest()
	s.stopOldest()
	for _, id := range cacheIDs[1:] {
		s.checkDiscard(today, id)
	}
	s.eachKey(s.verify)
	s.stopAll()
}

// testJobsOfToday lets the previous release read the records that today's code has written for its jobs. It must not repeat a run.
func testJobsOfToday(c *cluster, released, today version) {
	s := startService(c, today)
	due := s.awaitGauge("calendar", "next_run_timestamp_seconds") // the holder has recorded the first start by then
	s.stopAll()
	s.restartAll(released)
	s.checkParts()
	if got := s.awaitGauge("calendar", "next_run_timestamp_seconds"); got != due {
		c.t.Errorf("the job on a calendar was due at %s, and is now at %s", due, got)
	}
	s.stopAll()
}

// serviceCluster is a cluster of testdata/service.
type serviceCluster struct {
	*cacheCluster
	// leaveTimeout is for the members that start next.
	leaveTimeout time.Duration
	// lastRun is the time of the run of the job "once", as the metrics gave it in the first version.
	lastRun string
	// runs is the value of the key to which that job appends, in the first version.
	runs string
}

func newServiceCluster(c *cluster) *serviceCluster {
	s := &serviceCluster{leaveTimeout: testenv.Hung, cacheCluster: &cacheCluster{
		cluster: c, program: "service", hasAppends: true, startedPath: "/healthz",
		usableLog: "member ready", // unlike /readyz, it waits for the quorum
	}}
	s.flagsOf = func(m *cacheMember) []string {
		m.probes = s.freeAddress()
		dir := s.volumeOf(m.id)
		return []string{
			"-data-dir", dir, "-expect", "3", "-metrics", m.probes, "-admin", s.adminOf(m), "-leave-timeout", s.leaveTimeout.String(),
			"state_file=" + filepath.Join(dir, "node.state"),
		}
	}
	return s
}

// startService starts three members, writes each key and the cluster state, and waits for the run of the job "once".
func startService(c *cluster, v version) *serviceCluster {
	s := newServiceCluster(c)
	s.addWriters()
	s.restartAll(v)
	s.eachKey(s.write)
	s.require(s.ready[0], http.MethodPut, "/motto", "größe", "204 ")
	s.lastRun = s.awaitJob()
	_, s.runs, _ = strings.Cut(s.ready[0].request(0, http.MethodGet, "/keys/once", ""), " ")
	if !strings.HasPrefix(s.runs, "+run") {
		c.t.Fatalf("the job has written %q", s.runs)
	}
	return s
}

func (s *serviceCluster) volumeOf(id string) string { return filepath.Join(s.folder, id) }

// operate runs a command of a version for a member, which must succeed.
func (s *serviceCluster) operate(v version, m *cacheMember, args ...string) []byte {
	s.t.Helper()
	return (&agent{child: m.child, other: v, address: s.adminOf(m)}).operate(args...)
}

func (s *serviceCluster) adminOf(m *cacheMember) string {
	return "unix://" + filepath.Join(s.folder, m.id+".sock")
}

// require sends a request that must get an answer.
func (s *serviceCluster) require(m *cacheMember, method, path, body, want string) {
	s.t.Helper()
	if answer := m.request(0, method, path, body); answer != want {
		s.t.Fatalf("%s %s at %v: %q, want %q", method, path, m, answer, want)
	}
}

// awaitJob waits until a member holds the job "once" and has no run left to do. It returns the time of the last run.
func (s *serviceCluster) awaitJob() (lastRun string) {
	return s.awaitGauge("once", "last_run_timestamp_seconds")
}

// awaitGauge waits until the holder of a job has a gauge, and returns its value.
func (s *serviceCluster) awaitGauge(job, gauge string) (value string) {
	sample := regexp.MustCompile(`library="job/` + job + `",name="` + gauge + `"} (\S+)`)
	s.underLoad("a holder of the job "+job, func() bool {
		for _, m := range s.ready {
			if match := sample.FindStringSubmatch(m.probe("/metrics")); match != nil {
				value = match[1]
			}
		}
		return value != ""
	})
	return value
}

// checkParts requires that one job is not repeated and the other goes on, and that each member has the cluster state and can
// call all members.
func (s *serviceCluster) checkParts() {
	if lastRun := s.awaitJob(); lastRun != s.lastRun {
		s.t.Fatalf("the job has run at %s, and again at %s", s.lastRun, lastRun)
	}
	tick := func() string { return s.ready[0].request(0, http.MethodGet, "/keys/tick", "") }
	before := tick()
	s.underLoad("a run of the frequent job", func() bool {
		now := tick()
		return strings.HasPrefix(now, "200 ") && now != before
	})
	for _, m := range s.ready {
		s.require(m, http.MethodGet, "/keys/once", "", "200 "+s.runs)
		s.require(m, http.MethodGet, "/motto", "", "200 größe")
		for _, other := range s.ready {
			s.require(m, http.MethodGet, "/members/"+other.id, "", "200 hello from "+other.id)
		}
	}
}

// checkCommands lets the command of a version write a key through the newest member, and delete it. The command of that member's
// version then imports an export through the oldest member. Only the released command can export beside its members.
func (s *serviceCluster) checkCommands(other, released version) {
	oldest, newest := s.ready[0], s.ready[len(s.ready)-1]
	value, err := json.Marshal(map[string]string{"text": newest.name})
	must(s.t, err)
	s.operate(other, newest, "map", "put", "spare", "key", string(value), "-for", "24h")
	export := filepath.Join(s.folder, "export.ndjson")
	must(s.t, os.WriteFile(export, s.operate(released, newest, "map", "export", "spare"), 0o600))
	s.operate(other, newest, "map", "delete", "spare", "key")
	s.operate(newest.version, oldest, "map", "import", "spare", export)
	if got := strings.TrimSpace(string(s.operate(other, oldest, "map", "get", "spare", "key"))); got != string(value) {
		s.t.Fatalf("after an import, the key has %s, want %s", got, value)
	}
}
