package main

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The parts check that their members have the right values, so this test notices if the command no longer measures
// what it says. It leaves out those that wait in real time.
func TestSmallRun(t *testing.T) {
	testenv.Long(t)
	r := &run{ctx: testenv.Context(t), entries: 1000, sizes: []int{4}, folder: t.TempDir()}
	r.writes()
	r.repair()
	r.farJoin()
	r.memory()
	r.repairOf100(r.startHearsay)
	r.repairOf100(r.startDskit)
}
