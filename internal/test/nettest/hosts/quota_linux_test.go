package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// quota is a control group that limits the CPU time of its processes, as Kubernetes does for a container.
type quota struct{ dir string }

// quotaPeriod is the period of Kubernetes, in microseconds.
const quotaPeriod = 100_000

// newQuotas returns a quota of some thousandths of a core for each host, or none for 0. The groups are below that of
// the test, and are removed when it ends.
func newQuotas(t *testing.T, l *lab, millicores int) map[*host]*quota {
	if millicores == 0 {
		return nil
	}
	must := func(err error) {
		if err != nil {
			testenv.Unavailable(t, "a quota needs a control group in which root can limit the CPU, and 10 or more: %v", err)
		}
	}
	create := func(dir string) *quota {
		must(os.Mkdir(dir, 0o755))
		t.Cleanup(func() {
			if err := os.Remove(dir); err != nil {
				t.Error(err)
			}
		})
		return &quota{dir}
	}
	own, err := os.ReadFile("/proc/self/cgroup")
	must(err)
	version1 := regexp.MustCompile(`(?m)^\d+:cpu(?:,cpuacct)?:(.*)$`).FindSubmatch(own)
	var all *quota
	file, limit := "cpu.cfs_quota_us", fmt.Sprint(millicores*quotaPeriod/1000)
	if version1 != nil {
		all = create(filepath.Join("/sys/fs/cgroup/cpu", string(version1[1]), l.prefix))
	} else {
		all = create(filepath.Join("/sys/fs/cgroup", string(regexp.MustCompile(`(?m)/.*$`).Find(own)), l.prefix))
		must(all.write("cgroup.subtree_control", "+cpu"))
		file = "cpu.max"
	}
	quotas := map[*host]*quota{}
	for _, h := range l.hosts {
		quotas[h] = create(filepath.Join(all.dir, h.name))
		must(quotas[h].write(file, limit))
	}
	return quotas
}

// add moves a process into the group.
func (q *quota) add(pid int) error { return q.write("cgroup.procs", fmt.Sprint(pid)) }

func (q *quota) write(file, content string) error {
	return os.WriteFile(filepath.Join(q.dir, file), []byte(content), 0o644)
}
