//go:build unix && !aix && !solaris

package logfile

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func stat(t *testing.T, name string) fs.FileInfo {
	t.Helper()
	info, err := os.Lstat(name)
	must(t, err)
	return info
}

func TestReplaceKeepsModeAndOwner(t *testing.T) {
	name := tempName(t)
	l := open(t, name)
	if mode := stat(t, name).Mode(); mode != 0o600 {
		t.Errorf("a new file has mode %v", mode)
	}
	must(t, os.Chmod(name, 0o640))
	_ = os.Chown(name, 4711, 4712) // only root can; for other users, the test covers the mode
	before := stat(t, name)
	must(t, l.Replace(pagesOf("a")))
	after := stat(t, name)
	if os.SameFile(before, after) || after.Mode() != before.Mode() || safefile.OwnerOf(after) != safefile.OwnerOf(before) {
		t.Errorf("mode %v and owner %v, before %v and %v", after.Mode(), safefile.OwnerOf(after), before.Mode(), safefile.OwnerOf(before))
	}
}

func TestSymbolicLinkStays(t *testing.T) {
	link, target := tempName(t), tempName(t)
	must(t, os.Symlink(target, link)) // the target does not exist yet
	l := open(t, link)
	must(t, l.Replace(pagesOf("a")))
	if stat(t, link).Mode().Type() != fs.ModeSymlink {
		t.Error("a file has replaced the link")
	}
	requireDeltas(t, contentOf(t, target), "a")
	if _, err := Open(target, Header{Kind: ClusterState, Cluster: cluster}, ignore); !errors.Is(err, ErrInUse) {
		t.Errorf("by its other name: %v", err)
	}
}

func TestRelativeNameOutlastsTheWorkingFolder(t *testing.T) {
	name, link := tempName(t), tempName(t)
	below := filepath.Join(filepath.Dir(name), "below")
	must(t, errors.Join(os.Mkdir(below, 0o700), os.Symlink(below, link)))
	t.Chdir(link)
	up, here := open(t, "../state.db"), open(t, "state.db")
	t.Chdir(t.TempDir())
	must(t, errors.Join(up.Replace(pagesOf("up")), here.Replace(pagesOf("here"))))
	requireDeltas(t, contentOf(t, name), "up")
	requireDeltas(t, contentOf(t, filepath.Join(below, "state.db")), "here")
}

func TestPipesAndDevicesAreRefused(t *testing.T) {
	pipe := tempName(t)
	must(t, syscall.Mkfifo(pipe, 0o600))
	for _, name := range []string{pipe, "/dev/zero", os.DevNull} {
		_, err := Open(name, Header{Kind: ClusterState, Cluster: cluster}, ignore)
		requireText(t, err, name, "name a regular file")
	}
}

func TestMissingRightsFailAtOnce(t *testing.T) {
	if os.Geteuid() == 0 {
		if err := syscall.Seteuid(4711); err != nil {
			testenv.Unavailable(t, "root has all rights, and cannot become another user: %v", err)
		}
		t.Cleanup(func() { must(t, syscall.Seteuid(0)) })
	}
	name := tempName(t)
	must(t, open(t, name).Close())
	for path, mode := range map[string]fs.FileMode{name: 0o400, filepath.Dir(name): 0o500} {
		must(t, os.Chmod(path, mode))
		_, err := Open(name, Header{Kind: ClusterState, Cluster: cluster}, ignore)
		must(t, os.Chmod(path, mode|0o200))
		if requireText(t, err, name, "read and write the file and its directory"); !errors.Is(err, fs.ErrPermission) {
			t.Error(err)
		}
	}
}

func TestRemedyForDamageWorksWhenPasted(t *testing.T) {
	testenv.Long(t)
	content, ends := encoded(t, "a", "b|c", "d")
	for at, want := range map[int][]string{3: nil, ends[0] - 2: nil, ends[2] - 6: {"a"}, ends[3] - 1: {"a", "b|c"}} {
		name := filepath.Join(t.TempDir(), `it's a "$name" *.db`)
		damaged := bytes.Clone(content)
		damaged[at] ^= 4
		must(t, os.WriteFile(name, damaged, 0o600))
		_, err := Open(name, Header{Kind: ClusterState, Cluster: cluster}, ignore)
		requireText(t, err, "cp -p")
		command := err.Error()[strings.Index(err.Error(), "cp -p"):]
		if output, err := exec.Command("sh", "-c", command).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", command, err, output)
		}
		if open(t, name, want...); !bytes.Equal(contentOf(t, name+".damaged"), damaged) {
			t.Error("the copy differs")
		}
	}
}
