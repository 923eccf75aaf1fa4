//go:build unix

package main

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
