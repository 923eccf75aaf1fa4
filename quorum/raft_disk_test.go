package quorum

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/quorum/internal/raftlog"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestUntrustworthyFileIsSetAside(t *testing.T) {
	testenv.Slow(t)
	for reason, content := range map[string]func(own, backup, other []byte) []byte{
		"damaged":  func(own, _, _ []byte) []byte { return slices.Concat(own[:60], []byte("x"), own[60:]) },
		"restored": func(_, backup, _ []byte) []byte { return backup },
		"cloned":   func(_, _, other []byte) []byte { return other },
	} {
		t.Run(reason, func(t *testing.T) {
			scenario(t, setup{nodes: 3}, func(w *world) {
				leader := w.leader().node
				n := w.others(leader)[0]
				backup, id := fileOf(n).Bytes, w.processes[n].candidateID()
				w.provokeWrite()
				w.run(time.Second)
				n.Crash()
				fileOf(n).Bytes = content(fileOf(n).Bytes, backup, fileOf(leader).Bytes)
				n.Start()
				w.run(5 * time.Second)
				w.wantVoters(3)
				w.wantFinding(n, findingDisk, reason)
				if p := w.processes[n]; p.candidateID() == id || len(diskOf(n).File(p.disk.file.Path+raftlog.AsideSuffix).Bytes) == 0 {
					w.t.Error("the member has kept its Raft ID, or has lost the file")
				}
			})
		})
	}
}

func TestGroupResumesWhenAllDisksHaveRoomAgain(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		each(w.Nodes(), func(n *sim.Node) { fileOf(n).Err = syscall.ENOSPC })
		w.provokeWrite()
		w.run(30 * time.Second)
		w.wantFinding(w.Node("n1"), findingDisk, "cannot write", syscall.ENOSPC.Error())
		each(w.Nodes(), func(n *sim.Node) { fileOf(n).Err = nil })
		w.wantVoters(3)
	})
}

func TestLeaderWithAHangingDiskIsReplacedAndKeepsItsLease(t *testing.T) {
	scenario(t, setup{nodes: 4}, func(w *world) {
		n := w.leader().node
		diskOf(n).SyncTime = time.Hour
		w.provokeWrite()
		if gap := w.timeWithoutLease(15 * time.Second); gap > 0 {
			w.t.Errorf("a member had no lease for %v", gap)
		}
		w.wantVoters(3)
		w.wantFinding(n, findingDisk, "does not finish")
	})
}

func TestGrantWaitsForTheDisks(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		const syncTime = 2 * time.Second
		each(w.others(w.leader().node), func(n *sim.Node) { diskOf(n).SyncTime = syncTime })
		w.provokeWrite()
		if gap := w.timeWithoutLease(10 * time.Second); gap > 0 || w.longestGap() < syncTime || !w.isAllHeld() {
			w.t.Errorf("leases had a gap of %v, and the grant took %v", gap, w.longestGap())
		}
	})
}

func TestElectionSucceedsOnSlowDisks(t *testing.T) {
	scenario(t, setup{nodes: 5}, func(w *world) {
		each(w.Nodes(), func(n *sim.Node) { diskOf(n).SyncTime = time.Second })
		w.leader().node.Crash()
		w.until("a leader", func() bool { return w.leader() != nil }, 30*time.Second)
	})
}

func TestFileStaysSmall(t *testing.T) {
	w := readyWorld(t, setup{nodes: 1})
	for range 4 * snapshotEntries {
		w.provokeWrite()
		w.run(time.Millisecond)
	}
	n := w.Node("n0")
	if size, last := len(fileOf(n).Bytes), w.leader().log.Last(); last < 4*snapshotEntries || size > 150*snapshotEntries {
		t.Errorf("the file has %d bytes after %d entries", size, last)
	}
	n.Restart()
	w.wantVoters(1)
}

// All voters forget a grant or a release of a client that keeps running. Raft cannot notice that.
func TestAllDisksAreRestoredUnderAClient(t *testing.T) {
	config := func(n *sim.Node) Config { return Config{Expect: 3 * min(n.Index(), 1)} }
	for _, forgets := range []string{"grant", "release"} {
		scenario(t, setup{nodes: 4, config: config}, func(w *world) {
			client, voters, backups := w.running()[0], w.Nodes()[1:], map[*sim.Node][]byte{}
			open := func(p *process) locks.Set {
				set, err := locks.Of(p.Group).Open("forgotten", 1)
				w.must(err)
				set.Want(locks.Bitmap{1})
				w.run(100 * time.Millisecond)
				return set
			}
			backUp := func(n *sim.Node) { backups[n] = fileOf(n).Bytes }
			each(voters, backUp)
			first := open(client)
			if forgets == "release" {
				each(voters, backUp)
				first.Close()
				w.run(100 * time.Millisecond)
			}
			each(voters, (*sim.Node).Crash)
			each(voters, func(n *sim.Node) { fileOf(n).Bytes = backups[n] })
			each(voters, (*sim.Node).Start)
			w.run(0)
			second := open(w.processes[voters[0]])
			w.until("the next holder", func() bool { return second.Token(0) != 0 }, repairLimit)
			if first.Token(0) != 0 {
				w.t.Errorf("after a forgotten %s, there are two holders", forgets)
			}
			w.until("a lease for the client", func() bool { return client.remaining() > 0 && first.Token(0) == 0 }, repairLimit)
		})
	}
}

func TestFindingsBlameFullDisksForMissingVotes(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		leader := w.leader().node
		others := w.others(leader)
		for i, kind := range []string{findingDegraded, findingLost} {
			fileOf(others[i]).Err = syscall.ENOSPC
			w.provokeWrite()
			w.run(20 * time.Second)
			w.wantFinding(leader, kind, "check the disk", others[i].ID()+")")
		}
	})
}

// Two voters miss their removal, and a third one forgets its own. They are most of the old voters.
func TestFormerVotersElectNoLeaderWithARestoredDisk(t *testing.T) {
	testenv.Slow(t)
	scenario(t, setup{nodes: 5}, func(w *world) {
		former := w.others(w.leader().node)[:3]
		restored := former[2]
		backup := fileOf(restored).Bytes
		w.Add("n5")
		w.run(5 * time.Second)
		w.Split(former[:2])
		w.wantVoters(3)
		restored.Crash()
		w.wantVoters(3)
		fileOf(restored).Bytes = backup
		restored.Start()
		w.run(10 * time.Second)
		w.Split(former)
		w.run(time.Minute)
		w.Heal()
		w.wantVoters(5)
	})
}
