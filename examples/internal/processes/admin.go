package processes

import (
	"regexp"
	"slices"
	"testing"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var loggedAdmin = regexp.MustCompile(`member started.* admin="?([^"\s]+)`)

// AdminOf returns the address of the admin API in a member's log.
func AdminOf(t *testing.T, member *process.Process) string {
	t.Helper()
	testenv.Eventually(t, "the admin address in the log", func() bool { return loggedAdmin.MatchString(member.Log()) })
	return loggedAdmin.FindStringSubmatch(member.Log())[1]
}

// DoctorAndLeave sends the requests of "hearsay doctor" and "hearsay leave" to a member. The first must examine the node with
// the given ID. The second must get its answer, and end the process with the exit code 0.
func DoctorAndLeave(t *testing.T, member *process.Process, address, examined string) {
	t.Helper()
	client, err := admin.NewClient(address)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	testenv.Eventually(t, "a diagnosis of "+examined, func() bool {
		diagnosis, err := client.Diagnose(testenv.Context(t))
		if err != nil {
			t.Fatalf("doctor: %v", err)
		}
		return slices.Contains(diagnosis.Examined, examined)
	})
	if err := client.Leave(testenv.Context(t), testenv.Hung); err != nil {
		t.Fatalf("leave: %v", err)
	}
	if err := member.AwaitEnd(t); err != nil {
		t.Fatalf("after the leave: %v", err)
	}
}

// DoctorAndLeave is the function of that name for the member with an index.
func (c *Cluster) DoctorAndLeave(i int) {
	c.t.Helper()
	DoctorAndLeave(c.t, c.Members[i], AdminOf(c.t, c.Members[i]), c.Node.ID())
}
