package hosts

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The disk is full at the first start. It has no free block, or not even an inode for the directory.
func TestAgentStartsOnAFullDisk(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h := newLab(t, 1, lan4).hosts[0]
	for _, inodes := range []int{100, 20} {
		a := h.start("sh", "-ec", fmt.Sprintf(`mount -t tmpfs -o size=64k,nr_inodes=%d none /var/lib
mkdir /var/lib/logs
for i in $(seq 20); do head -c 64k /dev/zero >/var/lib/logs/$i || true; done 2>/dev/null
exec hearsay agent -kv -data-dir /var/lib/hearsay`, inodes))
		a.await("that it has joined", a.hasJoined)
		testenv.Eventually(t, "a finding for each file", func() bool {
			findings := h.run("hearsay doctor")
			return strings.Contains(findings, "[changes_not_saved]") && strings.Contains(findings, "[state_file]")
		})
		if err := os.RemoveAll(fmt.Sprintf("/proc/%d/root/var/lib/logs", a.process.PID())); err != nil {
			t.Fatal(err)
		}
		if output := h.run("hearsay reload") + h.run("hearsay doctor"); strings.Contains(output, "[changes_not_saved]") {
			t.Errorf("after the remedy: %s", output)
		}
		a.leave()
	}
}

func TestCheckRefusesTheDataDirOfAnotherUser(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	l := newLab(t, 1, lan4)
	recipeOfQuickStart(t, "udp").install(l)
	for _, dir := range []string{"/var/lib", "/var/lib/missing/data"} {
		output, err := l.hosts[0].command(asUser("hearsay agent -check -this-host -data-dir " + dir)...).CombinedOutput()
		if err == nil || !strings.Contains(string(output), "this user cannot write to /var/lib:") {
			t.Errorf("%s: %v: %s", dir, err, output)
		}
		output, err = l.hosts[0].command(asUser("hearsay agent -check -strict -expect 3 -dns 53 -data-dir " + dir)...).CombinedOutput()
		if err != nil {
			t.Errorf("%s, for another host: %v: %s", dir, err, output)
		}
	}
}
