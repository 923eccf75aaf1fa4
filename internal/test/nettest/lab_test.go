package nettest

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const (
	probeInterval  = 500 * time.Millisecond
	pauseTolerance = 3 * time.Second
	// maxMembers is the size of the largest cluster of these tests.
	maxMembers = 5
	// detectionTime is the time in which the others suspect a silent member. Between two probes of a
	// member lie less than two rounds through all members.
	detectionTime = 2*maxMembers*probeInterval + pauseTolerance
	// timeout is the maximum virtual time of every wait.
	timeout = 40 * time.Second
)

// lab is a test in virtual time, with its network in memory and its random choices.
type lab struct {
	*testing.T
	network memnet.Network
	random  *rand.Rand
}

// inMemory runs a test in a synctest bubble.
func inMemory(t *testing.T, test func(t *lab)) {
	seed := testenv.Seed(1)
	t.Logf("seed %d", seed)
	testenv.Virtual(t, func(t *testing.T) { test(&lab{T: t, random: rand.New(rand.NewPCG(seed, 0))}) })
}

// listen opens a socket on the loopback address.
func listen(t *lab) *memnet.PacketConn {
	t.Helper()
	conn, err := t.network.ListenPacket(loopback)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// await waits until condition reports true. It is for conditions that no event reports.
func await(t *lab, description string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(timeout); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not within %v: %s", timeout, description)
		}
	}
}

// waitPeriods waits for a number of probe intervals, and until the nodes have handled all datagrams.
func waitPeriods(count int) {
	time.Sleep(time.Duration(count) * probeInterval)
	synctest.Wait()
}
