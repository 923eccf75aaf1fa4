//go:build unix && !darwin

package smallfile_test

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestReadBoundsDevices(t *testing.T) {
	requireError(t, "/dev/zero", 1<<20, "is larger than 1 MiB")
	if content, err := smallfile.Read(os.DevNull, 0); len(content) > 0 || err != nil {
		t.Errorf("the null device: %q, %v", content, err)
	}
}

func TestReadDoesNotWaitForWriterOfPipe(t *testing.T) {
	name := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(name, 0o600); err != nil {
		testenv.Unavailable(t, "no named pipes: %v", err)
	}
	requireError(t, name, 100, "no program writes to it")
}

// A shell gives a program the output of another one as a pipe: -config <(command).
func TestReadWaitsForOutputOfAnotherProgram(t *testing.T) {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	name := fmt.Sprintf("/dev/fd/%d", reader.Fd())
	if _, err := os.Stat(name); err != nil {
		testenv.Unavailable(t, "no names for open files: %v", err)
	}
	read := make(chan string)
	go func() {
		content, err := smallfile.Read(name, 100)
		if err != nil {
			t.Error(err)
		}
		read <- string(content)
	}()
	for _, part := range []string{"cluster: ", "demo"} {
		if _, err := writer.WriteString(part); err != nil {
			t.Fatal(err)
		}
	}
	if err := writer.Close(); err != nil {
		t.Fatal(err)
	}
	if got := <-read; got != "cluster: demo" {
		t.Errorf("read %q", got)
	}
}
