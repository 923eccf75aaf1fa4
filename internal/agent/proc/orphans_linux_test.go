package proc

import (
	"os/exec"
	"sync"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestReaperTakesOnlyOrphans(t *testing.T) {
	testenv.Long(t)
	ReapOrphans() // all tests of this package use Start
	var starters sync.WaitGroup
	for range 8 {
		starters.Go(func() {
			for range 25 {
				command := exec.Command("sh", "-c", "sleep 0.001 & exit 3")
				exited, err := Start(command)
				if err != nil {
					t.Error(err)
					return
				}
				if <-exited; command.ProcessState.ExitCode() != 3 {
					t.Errorf("the exit status is %v", command.ProcessState)
				}
			}
		})
	}
	starters.Wait()
	testenv.Eventually(t, "the end of all children", func() bool {
		_, hasChildren := firstZombie()
		return !hasChildren
	})
}

func TestEndedSessionNeedsNoSearch(t *testing.T) {
	testenv.Long(t)
	ReapOrphans()
	command := exec.Command("sh", "-c", "sleep 600 &")
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	exited, err := Start(command)
	if err != nil {
		t.Fatal(err)
	}
	<-exited
	session := command.Process.Pid
	if left := Session(session); len(left) != 1 {
		t.Errorf("the session has %v, want the orphan", left)
	}
	_ = syscall.Kill(-session, syscall.SIGKILL)
	testenv.Eventually(t, "the end of all children", func() bool {
		_, hasChildren := firstZombie()
		return !hasChildren
	})
	if allocations := testing.AllocsPerRun(100, func() { Session(session) }); allocations > 2 {
		t.Errorf("%v allocations show a search of /proc", allocations)
	}
}
