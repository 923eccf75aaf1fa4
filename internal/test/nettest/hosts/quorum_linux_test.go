package hosts

import (
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var checkTime = flag.Duration("check-time", 0, "time for which TestOneHolder repeats its faults, also with five hosts and hearsay lock; 0 means each fault once")

// TestOneHolder is the checker of package quorum with real processes, sockets and files. It proves from the journal that no lock has
// two holders and that tokens rise. It waits for a takeover during each fault, and for the return of each host after it.
func TestOneHolder(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	sizes, users := []int{3}, map[string]lockUser{"Lead": libraryUser{}}
	if *checkTime > 0 {
		sizes = append(sizes, maxVoters)
		users["lock"] = agentUser((*contest).runLockCommand) // each tenure costs three processes
	}
	for name, user := range users {
		for _, size := range sizes {
			t.Run(fmt.Sprintf("%s/%d", name, size), func(t *testing.T) {
				t.Parallel()
				onEachTransport(t, size, []nic{lan4}, func(c *cluster) { newChecker(c, user).run() })
			})
		}
	}
}

// checker applies faults to a contest.
type checker struct {
	*contest
	random *rand.Rand
}

func newChecker(base *cluster, user lockUser) *checker {
	base.must(buildContender())
	locks := []string{passingLock}
	for _, h := range base.lab.hosts {
		locks = append(locks, h.name)
	}
	seed := testenv.Seed(uint64(crc32.ChecksumIEEE([]byte(base.t.Name()))))
	return &checker{newContest(base, user, func(*host) []string { return locks }), rand.New(rand.NewPCG(seed, 0))}
}

// quorumFault takes one host out of a group that has all its voters. The others must then hold its locks.
type quorumFault struct {
	name  string
	apply func(c *checker, victim *host)
}

var memberFaults = []quorumFault{
	{"kill", func(c *checker, h *host) { c.end(syscall.SIGKILL, h) }},
	{"clean stop", func(c *checker, h *host) { c.end(syscall.SIGTERM, h) }},
	{"pause", func(c *checker, h *host) { c.signal(syscall.SIGSTOP, h) }},
	{"partition", func(c *checker, h *host) { c.lab.split(h) }},
	{"lost disk", (*checker).loseDisk},
	{"power cut of all", func(c *checker, h *host) { c.restartWithout(h, syscall.SIGKILL) }},
	{"clean stop of all", func(c *checker, h *host) { c.restartWithout(h, syscall.SIGTERM) }},
}

var commandFaults = []quorumFault{
	{"kill of the commands", func(c *checker, h *host) { c.commands.disable(syscall.SIGKILL, h) }},
	{"pause of the commands", func(c *checker, h *host) { c.commands.disable(syscall.SIGSTOP, h) }},
}

func (c *checker) run() {
	faults := memberFaults
	if _, hasCommands := c.user.(agentUser); hasCommands {
		faults = slices.Concat(memberFaults, commandFaults)
		c.useDefaultTimes() // otherwise starting the commands would take most of the processor
	}
	c.repair()
	rounds := 0
	for began := time.Now(); rounds == 0 || time.Since(began) < *checkTime; rounds++ {
		for _, i := range c.random.Perm(len(faults)) {
			fault, victim := faults[i], c.awaitVoters()
			if rounds%2 == 1 { // the other rounds hit the Raft leader
				victim = c.anyHost()
			}
			c.waitUpTo(1)
			faultAt := sharedClock()
			c.t.Logf("%v: %s, %s", faultAt, fault.name, victim.name)
			fault.apply(c, victim)
			c.awaitTakeover(victim)
			repairAt := sharedClock()
			c.repair()
			c.t.Logf("taken over after %.1f s; all back %.1f s after the repair", (repairAt - faultAt).Seconds(), (sharedClock() - repairAt).Seconds())
		}
		c.storm()
		c.repair()
	}
	c.awaitVoters()
	c.t.Logf("%d single faults, %d storms, %d tenures", rounds*len(faults), rounds, len(c.journal.byHolder))
}

func (c *checker) anyHost() *host { return c.lab.hosts[c.random.IntN(len(c.lab.hosts))] }

// waitUpTo waits for a random time of up to some probe intervals.
func (c *checker) waitUpTo(intervals int64) {
	<-time.After(time.Duration(c.random.Int64N(intervals * int64(c.probeInterval))))
}

// repair ends all faults. It gives the group no command.
func (c *checker) repair() {
	c.lab.heal()
	c.signal(syscall.SIGCONT, c.lab.hosts...)
	c.commands.enable()
	c.start(c.lab.hosts...)
	c.awaitOwnLocks()
}

func (c *checker) loseDisk(h *host) {
	c.end(syscall.SIGKILL, h)
	c.must(os.RemoveAll(filepath.Join(h.dir, contestData)))
}

func (c *checker) restartWithout(h *host, s syscall.Signal) {
	c.end(s, c.lab.hosts...)
	c.start(without(c.lab.hosts, slices.Index(c.lab.hosts, h))...)
}

const stormSteps = 12

// storm applies faults and repairs that overlap, and may take the majority. It begins with a host that is back with an empty disk
// before the others miss it.
func (c *checker) storm() {
	c.awaitVoters()
	emptied := c.anyHost()
	c.t.Logf("%v: storm: lost disk, %s", sharedClock(), emptied.name)
	c.loseDisk(emptied)
	c.start(emptied)
	steps := []struct {
		name  string
		apply func(...*host)
	}{
		{"kill", func(h ...*host) { c.end(syscall.SIGKILL, h...) }},
		{"kill and start", func(h ...*host) { c.end(syscall.SIGKILL, h...); c.start(h...) }},
		{"stop and start", func(h ...*host) { c.end(syscall.SIGTERM, h...); c.start(h...) }},
		{"pause", func(h ...*host) { c.signal(syscall.SIGSTOP, h...) }},
		{"resume", func(h ...*host) { c.signal(syscall.SIGCONT, h...); c.start(h...) }},
		{"move to the other side", c.lab.split},
		{"heal, and cut off", func(h ...*host) { c.lab.heal(); c.lab.split(h...) }},
	}
	for range stormSteps {
		step, h := steps[c.random.IntN(len(steps))], c.anyHost()
		c.t.Logf("%v: storm: %s, %s", sharedClock(), step.name, h.name)
		step.apply(h)
		c.waitUpTo(7) // shorter or longer than a lease
	}
}
