package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
)

func TestCommandsNameAQuarantineOnAnotherHost(t *testing.T) {
	nodes := cluster(t, plain, "a", "b", "c")
	if err := nodes[1].Quarantine(gossip.QuarantineTarget{ID: "c"}, time.Hour); err != nil {
		t.Fatal(err)
	}
	for range nodes[1].Events(t.Context(), 0) {
		if nodes[1].View().Len() == 2 {
			break
		}
	}
	file := configure(t, "transport: udp\nudp: {listen: '%v', insecure: true}\n", nodes[0].LocalAddr())
	for _, name := range []string{"doctor", "members", "wait"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var result string
			for timeout := time.Second; timeout < time.Minute && !strings.Contains(result, "in quarantine"); timeout *= 2 { // the machine may be busy
				code, out, errs := invoke(t, name, "-config", file, "-timeout", timeout.String())
				result = fmt.Sprint("code ", code, out, errs)
			}
			requireAll(t, result, "code 4", "b: has c in quarantine", "hearsay release -id c")
		})
	}
}

func TestFindingsOfAnEarlierVersion(t *testing.T) {
	s := &admin.Status{Node: admin.Identity{Joined: true}, View: sampleView(t)}
	requireAll(t, findingLines(findingsOf(s)), "d: dead", "b: suspect")
	if s.Node.Isolated = true; len(findingsOf(s)) != 1 || findingsOf(s)[0].Kind != "cut_off" {
		t.Errorf("an isolated node finds %v", findingsOf(s))
	}
}
