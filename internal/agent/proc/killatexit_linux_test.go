package proc

import (
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestOtherGroupsOfASessionEndWithThePipes(t *testing.T) {
	testenv.Long(t)
	output, input, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	command := exec.Command("sh", "-c", "timeout 200 sh -c 'echo; sleep 200'; true")
	command.Stdout, command.SysProcAttr = input, &syscall.SysProcAttr{Setsid: true}
	if _, err := Start(command); err != nil {
		t.Fatal(err)
	}
	_ = input.Close()
	if _, err := io.ReadFull(output, make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	groups := guardedGroups{}
	if groups.update(command.Process.Pid); len(groups) != 2 {
		t.Fatalf("%d groups are guarded, want those of the shell and of timeout", len(groups))
	}
	groups.release() // as the end of this process would
	testenv.Eventually(t, "the end of the session", func() bool {
		for _, p := range Session(command.Process.Pid) {
			if !p.HasEnded {
				return false
			}
		}
		return true
	})
}
