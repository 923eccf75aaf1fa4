package main

import (
	"fmt"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestCommandsNameAQuarantineOnAnotherHost(t *testing.T) {
	for _, name := range []string{"doctor", "members", "wait"} {
		runInBubble(t, name, func(t *testing.T, h host) {
			nodes := cluster(t, plain, "a", "b", "c")
			if err := nodes[1].Quarantine(gossip.QuarantineTarget{ID: "c"}, time.Hour); err != nil {
				t.Fatal(err)
			}
			for range nodes[1].Events(testenv.Context(t), 0) {
				if nodes[1].View().Len() == 2 {
					break
				}
			}
			file := configure(t, "transport: udp\nudp: {listen: '%v', insecure: true}\n", nodes[0].LocalAddr())
			code, out, errs := h.invoke(t, name, "-config", file, "-timeout", "1s")
			want := []string{"code 0", "apart from quarantines", "hearsay doctor"}
			if name == "doctor" {
				want = []string{"code 4", "b: has c in quarantine", "hearsay release -id c"}
			}
			requireAll(t, fmt.Sprint("code ", code, out, errs), want...)
		})
	}
}

func TestObserverGetsAllFindingsOfALongReport(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		nodes := cluster(t, plain, "a", "b")
		var report gossip.Report
		for i := range 50 {
			report.Findings = append(report.Findings, gossip.Finding{Kind: fmt.Sprint("till-", i), Problem: "is empty", Remedy: "fill it"})
		}
		nodes[1].Report("shop", report)
		file := configure(t, "transport: udp\nudp: {listen: '%v', insecure: true}\n", nodes[0].LocalAddr())
		requireAll(t, h.requireFailure(t, exitNotConverged, "problems found: 50;", "doctor", "-config", file), "b: is empty [till-49]\n    fill it\n")
	})
}
