package examples_test

import (
	"os"
	"runtime"
	"testing"

	"github.com/hearsay-gossip/hearsay/examples/internal/processes"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestStateOfOneNodeIsPrintedByAnother(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if runtime.GOOS == "windows" {
		testenv.NotApplicable(t, "Windows cannot interrupt a process")
	}
	program := build(t, "state")
	adminAddress := "tcp://127.0.0.1:" + process.ReservePort(t)
	first := start(t, program, "-admin", adminAddress, "-version", "1.0")
	address := first.Await(t, `127\.0\.0\.1:\d+`)
	second := start(t, program, "-id", "n2", "-version", "2.0", address)
	first.Await(t, `n2 version 2\.0`)
	second.Await(t, `n1 version 1\.0`)
	second.Stop(t, os.Interrupt)
	processes.DoctorAndLeave(t, first, adminAddress, "n1")
	checkWithSilentSeed(t, program)
}
