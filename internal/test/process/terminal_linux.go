package process

import (
	"fmt"
	"os"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"golang.org/x/sys/unix"
)

// OpenTerminal returns both ends of a new terminal, and closes them when the test ends. What is written to keyboard is the input of
// terminal, and closing keyboard hangs the terminal up.
func OpenTerminal(t testing.TB) (keyboard, terminal *os.File) {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		testenv.Unavailable(t, "no terminal: %v", err)
	}
	t.Cleanup(func() { keyboard.Close() })
	_ = unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0) // otherwise it does not open
	number, err := unix.IoctlGetUint32(int(keyboard.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { terminal.Close() })
	return keyboard, terminal
}
