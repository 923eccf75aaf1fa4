//go:build unix

package adminaddr

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestDefaultAddressDependsOnOwner(t *testing.T) {
	temporary, own := t.TempDir(), t.TempDir()
	t.Setenv("TMPDIR", temporary)
	missing := filepath.Join(own, "hearsay")
	address := func(system string, create bool) string {
		t.Helper()
		got, err := defaultAddress(system, create)
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	if got, want := address(own, false), "unix://"+own+"/admin.sock"; got != want {
		t.Errorf("in a folder of this user: %s, want %s", got, want)
	}
	folder := missing // of root
	if user := os.Getuid(); user != 0 {
		folder = filepath.Join(temporary, "hearsay-"+strconv.Itoa(user))
	}
	if got, want := address(missing, false), "unix://"+folder+"/admin.sock"; got != want {
		t.Errorf("without a system folder: %s, want %s", got, want)
	}
	if _, err := os.Lstat(folder); err == nil {
		t.Error("a command has created the folder of the agent")
	}
	address(missing, true)
	if found, err := os.Lstat(folder); err != nil || found.Mode().Perm() != 0o700 {
		t.Errorf("the folder of the agent: %v, %v", found, err)
	}
}

func TestDefaultAddressRefusesFolderOfOtherUser(t *testing.T) {
	user := os.Getuid()
	if user == 0 {
		testenv.NotApplicable(t, "root may use the folders of all users")
	}
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	if err := os.Symlink("/", filepath.Join(temporary, "hearsay-"+strconv.Itoa(user))); err != nil {
		t.Fatal(err)
	}
	for _, create := range []bool{false, true} {
		if got, err := defaultAddress("/", create); err == nil || !strings.Contains(err.Error(), "belongs to another user") {
			t.Errorf("%s, %v", got, err)
		}
	}
}

func TestGroupMustPassTheFoldersOfItsSocket(t *testing.T) {
	folder := t.TempDir()
	address := "unix://" + filepath.Join(folder, "s")
	if err := os.Chown(folder, -1, os.Getegid()); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		mode     os.FileMode
		group    int
		isClosed bool
	}{{0o700, os.Getegid(), true}, {0o710, os.Getegid(), false}, {0o710, 54321, true}, {0o701, 54321, false}} {
		if err := os.Chmod(folder, test.mode); err != nil {
			t.Fatal(err)
		}
		if got := ClosedFolder(address, test.group); (got == folder) != test.isClosed {
			t.Errorf("%+v: %q", test, got)
		}
	}
	if _, err := LookupGroup("no such group"); err == nil {
		t.Error("an unknown group is accepted")
	}
}

func TestCommandsOfOtherUsersFindTheSystemService(t *testing.T) {
	system, own := t.TempDir(), filepath.Join(t.TempDir(), "admin.sock")
	shared := filepath.Join(system, "admin.sock")
	for i, want := range []string{own, shared, own} {
		if i > 0 {
			if err := os.WriteFile(want, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := sharedAddress(system, "unix://"+own); got != "unix://"+want {
			t.Errorf("with %d sockets: %s, want %s", i, got, want)
		}
	}
}
