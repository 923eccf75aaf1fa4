package hosts

import (
	"encoding/json"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const linkBytesPerSecond = 10_000_000 / 8

var (
	fairnessTime = flag.Duration("fairness", 0, "time of each measurement of TestFairness")
	buildTraffic = sync.OnceValue(func() error { return build("./testdata/traffic") })
)

// linkUse has the percentages of a link that calls and TCP have used for their payload, and that of the dropped packets.
type linkUse struct{ calls, tcp, loss float64 }

// fillLink sends through a switch whose port has 10 Mbit/s and a queue. flags are those of the command traffic.
func fillLink(t *testing.T, queue time.Duration, flags ...string) (use linkUse) {
	l := newLab(t, 2, lan4)
	if err := buildTraffic(); err != nil {
		t.Fatal(err)
	}
	output := func(command *exec.Cmd) []byte {
		out, err := command.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", command, err, out)
		}
		return out
	}
	from, to := l.hosts[0], l.hosts[1]
	from.ip("link set eth0 gso_max_segs 1", fmt.Sprintf("route add %s dev eth0 congctl cubic", to.addresses[0]))
	output(exec.Command("tc", "-n", l.switchName(), "qdisc", "add", "dev", to.port, "root", "tbf", "rate", "10mbit", "burst", "6k",
		"limit", fmt.Sprint(queue.Milliseconds()*linkBytesPerSecond/1000)))

	program, receiver := filepath.Join(programs, "traffic"), fmt.Sprintf("-receiver=%s:7946", to.addresses[0])
	sender := from.command(append([]string{program, receiver, fmt.Sprintf("-listen=%s:0", from.addresses[0])}, flags...)...)
	defer process.StartIn(t, "the sender", sender).Kill()
	if _, err := fmt.Sscan(string(output(to.command(program, receiver, "-measure="+fairnessTime.String()))), &use.calls, &use.tcp); err != nil {
		t.Fatal(err)
	}
	var port [1]struct{ Packets, Drops float64 }
	if err := json.Unmarshal(output(exec.Command("tc", "-n", l.switchName(), "-s", "-j", "qdisc", "show", "dev", to.port)), &port); err != nil {
		t.Fatal(err)
	}
	percent := linkBytesPerSecond * fairnessTime.Seconds() / 100
	use = linkUse{use.calls / percent, use.tcp / percent, 100 * port[0].Drops / (port[0].Packets + port[0].Drops)}
	t.Logf("queue %v, %v: calls %.0f %%, TCP %.0f %%, loss %.1f %%", queue, flags, use.calls, use.tcp, use.loss)
	return use
}

func TestFairness(t *testing.T) {
	testenv.Long(t)
	if *fairnessTime == 0 {
		testenv.NotApplicable(t, "a measurement: run it with make compare NAME=fairness")
	}
	for _, queue := range []time.Duration{20 * time.Millisecond, 100 * time.Millisecond} {
		for _, lag := range []string{"-lag=-4s", "-lag=4s"} {
			t.Run(fmt.Sprint(queue, lag), func(t *testing.T) {
				t.Parallel()
				if use := fillLink(t, queue, "-callers=1", "-flows=1", lag); use.calls < 25 || use.calls > 60 || use.loss > 5 {
					t.Error("want 25 to 60 % of the link, and at most 5 % loss")
				}
			})
		}
		t.Run(fmt.Sprint(queue, "-crowd"), func(t *testing.T) {
			t.Parallel()
			if calls, tcp := fillLink(t, queue, "-callers=16"), fillLink(t, queue, "-flows=16"); calls.loss > 2*tcp.loss || calls.calls < 80 {
				t.Error("want at most twice the loss of TCP, on a full link")
			}
		})
	}
}
