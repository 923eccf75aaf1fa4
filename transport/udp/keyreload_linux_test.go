package udp

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

// withoutRoot calls f on a thread for which the modes of files count.
func withoutRoot(f func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	const nobody = 65534
	_ = syscall.Setfsuid(nobody) // has no effect for other users than root
	defer func() { _ = syscall.Setfsuid(os.Geteuid()) }()
	f()
}

func TestFailedReloadNamesItsCauseAndDiscardsNoKey(t *testing.T) {
	t.Chdir(t.TempDir())
	var log bytes.Buffer
	writeFile(t, "keys", testKey(1).Text())
	file, err := openKeyFile("keys", slog.New(slog.NewTextHandler(&log, nil)))
	if err := errors.Join(err, os.Chmod(".", 0o755)); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		spoil         func() error
		cause, remedy string
	}{
		{func() error { return os.WriteFile("keys", []byte(testKey(2).Text()+"\nhalf"), 0o600) }, "keys:2: the key", "move it aside"},
		{func() error { return os.Chmod("keys", 0) }, "permission denied", fmt.Sprintf("run: chown %d keys && chmod u+r keys", os.Geteuid())},
		{func() error { return os.Remove("keys") }, "no such file", "copy the file from another node; do not create a new key"},
	} {
		if err := test.spoil(); err != nil {
			t.Fatal(err)
		}
		if log.Reset(); test.cause == "permission denied" {
			withoutRoot(file.refresh)
		} else {
			file.refresh()
		}
		p := file.problem.Load()
		if p == nil || !strings.Contains(p.Text, test.cause) || !strings.Contains(p.Remedy, test.remedy) {
			t.Errorf("%+v, want %q and %q", p, test.cause, test.remedy)
		}
		if got := log.String(); !strings.Contains(got, test.cause) || !strings.Contains(got, test.remedy) || strings.Contains(got, "keygen -file") {
			t.Errorf("logged %s, want %q and %q", got, test.cause, test.remedy)
		}
	}
}
