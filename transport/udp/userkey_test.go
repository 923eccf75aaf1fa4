package udp

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/internal/secretfile"
)

var noLog = slog.New(slog.DiscardHandler)

// unwritableFolder returns a name that not even root can create.
func unwritableFolder(t *testing.T) string {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(file, "hearsay")
}

func TestNodesThatStartTogetherGetOnePrivateKey(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "state", "hearsay")
	keys := make([]Key, 8)
	var starts sync.WaitGroup
	for i := range keys {
		starts.Go(func() { keys[i] = userKey([]string{folder}, noLog) })
	}
	starts.Wait()
	stored, err := ReadKeyFile(filepath.Join(folder, userKeyName))
	if err != nil || !slices.Equal(slices.Compact(keys), stored) {
		t.Fatalf("the nodes have %v, and the file has %v: %v", keys, stored, err)
	}
	if files, _ := os.ReadDir(folder); len(files) != 1 {
		t.Errorf("the folder has %v", files)
	}
	for _, name := range []string{folder, filepath.Join(folder, userKeyName)} {
		if info, err := os.Stat(name); err != nil || secretfile.HasModes && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s is not private: %v, %v", name, info, err)
		}
	}
}

func TestUserKeyNeedsNoWritableHome(t *testing.T) {
	temporary := filepath.Join(t.TempDir(), "hearsay")
	key := userKey([]string{unwritableFolder(t), temporary}, noLog)
	if key == processKey() {
		t.Error("the key is not stored")
	}
	// A process outside the sandbox of the first one can write the home.
	if other := userKey([]string{t.TempDir(), temporary}, noLog); other != key {
		t.Errorf("one user has the keys %v and %v", key, other)
	}

	var log bytes.Buffer
	key = userKey([]string{unwritableFolder(t)}, slog.New(slog.NewTextHandler(&log, nil)))
	if key != processKey() || !strings.Contains(log.String(), "no other process can join") {
		t.Errorf("without a folder, the key is %v, and the log has %q", key, &log)
	}
}

func TestKeyThatAnotherUserCouldKnowIsNotUsed(t *testing.T) {
	if !secretfile.HasModes {
		testenv.NotApplicable(t, "folders have no owners and modes")
	}
	for name, expose := range map[string]func(folder string) error{
		"all can write": func(folder string) error { return os.Chmod(folder, 0o777) },
		"another owner": func(folder string) error { return os.Chown(folder, os.Geteuid()+1, -1) },
	} {
		t.Run(name, func(t *testing.T) {
			folders := []string{filepath.Join(t.TempDir(), "hearsay")}
			planted := userKey(folders, noLog)
			if err := expose(folders[0]); err != nil {
				testenv.Unavailable(t, "only root can give a folder away")
			}
			if userKey(folders, noLog) == planted {
				t.Error("the key is used")
			}
		})
	}
}

func TestUserKeyIsInTheHomeIfThereIsOne(t *testing.T) {
	home := t.TempDir()
	for _, test := range []struct {
		state, home string
		want        []string
	}{
		{home, "", []string{filepath.Join(home, "hearsay")}},
		{"", home, []string{filepath.Join(home, ".local", "state", "hearsay")}},
		{"", filepath.Join(home, "nonexistent"), nil},
		{"", "", nil},
	} {
		t.Setenv("XDG_STATE_HOME", test.state)
		t.Setenv("HOME", test.home)
		t.Setenv("USERPROFILE", test.home)
		got := userKeyFolders()
		if last := len(got) - 1; !slices.Equal(got[:last], test.want) || !strings.HasPrefix(got[last], filepath.Clean(os.TempDir())) {
			t.Errorf("%+v: the folders are %q", test, got)
		}
	}
}
