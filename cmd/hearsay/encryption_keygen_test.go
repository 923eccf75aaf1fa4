package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func TestKeygenPrintsKey(t *testing.T) {
	_, first, _ := thisHost().invoke(t, "keygen")
	code, second, errs := thisHost().invoke(t, "keygen")
	if code != exitDone || errs != "" || first == second {
		t.Fatalf("keygen: %d, %q; equal keys: %v", code, errs, first == second)
	}
	if key, err := udp.ParseKey(second); err != nil || key.Text()+"\n" != second {
		t.Errorf("%q is not a key: %v", second, err)
	}
}

func TestKeygenMakesARedirectedFilePrivate(t *testing.T) {
	if runtime.GOOS == "windows" {
		testenv.NotApplicable(t, "files have no modes")
	}
	name := filepath.Join(t.TempDir(), "keys")
	file, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(file.Chmod(0o644), createKey(file, ""), file.Close()); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(name); err != nil || info.Mode().Perm() != 0o600 || len(readKeys(t, name)) != 1 {
		t.Errorf("the file is %v, %v", info, err)
	}
}

func readKeys(t *testing.T, file string) []udp.Key {
	t.Helper()
	keys, err := udp.ReadKeyFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func TestKeygenRotates(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keys")
	step := func(want string, args ...string) []udp.Key {
		t.Helper()
		code, out, errs := thisHost().invoke(t, append(args, "-file", file)...)
		if code != exitDone || errs != "" || !strings.Contains(out, want) {
			t.Fatalf("%v: %d, %q, %q; want %q", args, code, out, errs, want)
		}
		found, err := os.Stat(file)
		if err != nil || runtime.GOOS != "windows" && found.Mode().Perm() != fs.FileMode(0o600) {
			t.Fatalf("%v: mode %v, %v; want 0600", args, found.Mode(), err)
		}
		keys := readKeys(t, file)
		for _, key := range keys {
			if strings.Contains(out, key.Text()[:20]) {
				t.Errorf("%v prints a key", args)
			}
		}
		return keys
	}
	first := step("hearsay agent -key ", "keygen")
	added := step("hearsay keygen use", "keygen", "add")
	if len(added) != 2 || added[0] != first[0] {
		t.Fatalf("add: %v, before %v", added, first)
	}
	used := step("hearsay keygen retire", "keygen", "use")
	if len(used) != 2 || used[0] != added[1] || used[1] != added[0] {
		t.Fatalf("use: %v, before %v", used, added)
	}
	if listed := step(used[0].ID().String()+" encrypts", "keygen", "list"); len(listed) != 2 {
		t.Fatalf("list changed the keys to %v", listed)
	}
	three := step("decrypts", "keygen", "add")
	if named := step("encrypts", "keygen", "use", "-key", three[2].ID().String()); named[0] != three[2] || len(named) != 3 {
		t.Fatalf("use -key: %v, before %v", named, three)
	}
	if left := step("encrypts", "keygen", "retire"); len(left) != 1 || left[0] != three[2] {
		t.Fatalf("retire: %v", left)
	}
}
