package logfile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func tempName(t *testing.T) string {
	folder, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	return filepath.Join(folder, "state.db")
}

// open opens a file until the end of the test, and checks its deltas.
func open(t *testing.T, name string, want ...string) Log {
	t.Helper()
	var got []string
	l, err := Open(name, Header{Kind: ClusterState, Cluster: cluster}, collect(&got))
	must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	if !slices.Equal(got, want) {
		t.Fatalf("the file has %q, want %q", got, want)
	}
	return l
}

func fileOf(l Log) *file { return l.(*log).storage.(*file) }

func contentOf(t *testing.T, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(name)
	must(t, err)
	return content
}

func requireText(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Fatalf("the error is %v, and lacks %q", err, part)
		}
	}
}

func requireAlone(t *testing.T, name string) {
	t.Helper()
	if files, err := os.ReadDir(filepath.Dir(name)); len(files) != 1 || err != nil {
		t.Fatalf("the folder has %v; error %v", files, err)
	}
}

func TestFileKeepsItsDeltas(t *testing.T) {
	name := tempName(t)
	l := open(t, name)
	for _, delta := range samples {
		must(t, l.Append(pagesOf(delta)))
	}
	must(t, l.Close())
	if want, _ := encoded(t, samples...); !bytes.Equal(contentOf(t, name), want) {
		t.Error("a file and a Memory have different bytes")
	}
	if l.Append(pagesOf("late")) == nil || l.Replace(pagesOf("late")) == nil {
		t.Error("a closed log takes a delta")
	}

	must(t, os.Truncate(name, l.Size()-1))
	l = open(t, name, samples[:len(samples)-1]...)
	must(t, l.Append(pagesOf("")))
	requireDeltas(t, contentOf(t, name), append(slices.Clone(samples[:len(samples)-1]), "")...)

	must(t, l.Replace(pagesOf("all|in one")))
	must(t, l.Append(pagesOf("more")))
	must(t, l.Close())
	if size := open(t, name, "all|in one", "more").Size(); size != l.Size() || size != int64(len(contentOf(t, name))) {
		t.Errorf("the size is %d, and was %d", size, l.Size())
	}
	requireAlone(t, name)
}

func TestRefusedFileStaysAsItIs(t *testing.T) {
	valid, ends := encoded(t, "a", "b")
	damaged := slices.Clone(valid)
	damaged[ends[1]+2] ^= 1 // the length points beyond the end
	for _, c := range []struct {
		content []byte
		cluster string
		is      error
		text    string
	}{
		{valid, "other", ErrOtherCluster, `"demo", and this node to "other"`},
		{damaged, cluster, ErrDamaged, fmt.Sprint("at offset ", ends[1])},
		{ofVersion(t, 0), cluster, ErrDamaged, "at offset 0"},
		{ofVersion(t, version+1), cluster, errNewer, "run the newer version"},
		{[]byte(`{"version": 1, "cluster": "demo", "node_id": "n1"}`), cluster, ErrOtherKind, "choose another name"},
		{[]byte("\n"), cluster, ErrOtherKind, "choose another name"},
		{append(make([]byte, 1024), "a disk image"...), cluster, ErrOtherKind, "choose another name"},
	} {
		name := tempName(t)
		must(t, os.WriteFile(name, c.content, 0o600))
		for range 2 { // the first failure must not keep the lock
			_, err := Open(name, Header{Kind: ClusterState, Cluster: c.cluster}, ignore)
			if requireText(t, err, name, c.text); !errors.Is(err, c.is) || errors.Is(err, ErrDamaged) != errors.Is(c.is, ErrDamaged) {
				t.Errorf("the error is %v, want %v", err, c.is)
			}
		}
		if requireAlone(t, name); !bytes.Equal(contentOf(t, name), c.content) {
			t.Errorf("%v: the file has changed", c.is)
		}
	}
}

func TestNewFileBelongsToItsClusterAtOnce(t *testing.T) {
	name := tempName(t)
	must(t, os.WriteFile(name, nil, 0o600))
	must(t, open(t, name).Close())
	if _, err := Open(name, Header{Kind: ClusterState, Cluster: "other"}, ignore); !errors.Is(err, ErrOtherCluster) {
		t.Error(err)
	}
}

func TestNameMustBeAFileInAFolder(t *testing.T) {
	folder := t.TempDir()
	_, err := Open(folder, Header{Kind: ClusterState, Cluster: cluster}, ignore)
	requireText(t, err, folder, "it is a directory")
	name := filepath.Join(folder, "missing", "state.db")
	_, err = Open(name, Header{Kind: ClusterState, Cluster: cluster}, ignore)
	if requireText(t, err, name, "create its directory"); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
}

func TestOpenRemovesInterruptedReplacement(t *testing.T) {
	name := tempName(t)
	l := open(t, name)
	must(t, l.Append(pagesOf("a")))
	must(t, l.Close())
	must(t, os.WriteFile(filepath.Join(filepath.Dir(name), "."+filepath.Base(name)+".compacting"), []byte(ClusterState), 0o600))
	open(t, name, "a")
	requireAlone(t, name)
}

func TestLockHasNoGapAtReplacements(t *testing.T) {
	testenv.Slow(t)
	name := tempName(t)
	l := open(t, name)
	fileOf(l).SyncFile = func(*os.File) error { return nil }
	isRefused := func() bool {
		other, err := Open(name, Header{Kind: ClusterState, Cluster: cluster}, ignore)
		if err == nil {
			_ = other.Close()
		}
		if !errors.Is(err, ErrInUse) {
			t.Errorf("a second Open returns %v", err)
		}
		return !t.Failed()
	}
	var others sync.WaitGroup
	done := make(chan struct{})
	others.Go(func() {
		for isRefused() {
			select {
			case <-done:
				return
			default:
			}
		}
	})
	for i := 0; i < 300 && isRefused(); i++ {
		if err := l.Replace(pagesOf(strconv.Itoa(i))); err != nil {
			t.Error(err)
		}
	}
	close(done)
	others.Wait()
	must(t, l.Close())
	open(t, name, "299")
}

func TestFailedSyncOfFileLosesNothing(t *testing.T) {
	// Replace syncs the new file before the rename, and after it the file and the folder.
	for failing, isReplaced := range []bool{false, true, true} {
		name, calls := tempName(t), 0
		l := open(t, name)
		must(t, l.Append(pagesOf("old")))
		f := fileOf(l)
		f.SyncFile = func(file *os.File) error {
			if calls++; calls > failing {
				return &fs.PathError{Op: "sync", Path: file.Name(), Err: syscall.EIO}
			}
			return nil
		}
		if err := l.Replace(pagesOf("new")); failing < 2 || runtime.GOOS != "windows" { // it does not sync folders
			requireText(t, err, name+": sync", "check its disk")
		}
		requireAlone(t, name)
		requireText(t, l.Append(pagesOf("next")), name+": sync", "check its disk")

		needsFolderSync := isReplaced && runtime.GOOS != "windows"
		f.SyncFile = func(file *os.File) error {
			if file.Name() == filepath.Dir(f.Name()) {
				needsFolderSync = false
			}
			return file.Sync()
		}
		must(t, l.Append(pagesOf("next")))
		if needsFolderSync {
			t.Error("a delta is confirmed, but a power failure could undo the rename")
		}
		requireDeltas(t, contentOf(t, name), map[bool]string{false: "old", true: "new"}[isReplaced], "next")
	}
}

func TestConfirmedDeltaIsUnderTheName(t *testing.T) {
	name := tempName(t)
	l := open(t, name)
	must(t, l.Append(pagesOf("a")))
	must(t, os.Rename(name, name+".moved"))
	other := open(t, name)
	must(t, other.Append(pagesOf("of another process")))
	requireText(t, l.Append(pagesOf("b")), name, "another file has taken the name")
	requireText(t, l.Replace(pagesOf("b")), name, "another file has taken the name")
	requireDeltas(t, contentOf(t, name), "of another process")

	must(t, errors.Join(other.Close(), os.Remove(name)))
	must(t, l.Append(pagesOf("b")))
	must(t, l.Append(pagesOf("c")))
	requireDeltas(t, contentOf(t, name), "a", "b", "c")
}

func TestSlowCopyIsAnEarlierState(t *testing.T) {
	name := tempName(t)
	l := open(t, name)
	fileOf(l).SyncFile = func(*os.File) error { return nil }
	must(t, l.Append(pagesOf("a|b")))
	source, err := os.Open(name)
	must(t, err)
	defer source.Close()
	var backup []byte
	copySome := func(n int) {
		part := make([]byte, n)
		n, _ = source.Read(part)
		backup = append(backup, part[:n]...)
	}
	copySome(int(l.Size()) - 3)
	must(t, l.Append(pagesOf("c")))
	copySome(10)
	requireDeltas(t, backup, "a|b")
	_ = l.Replace(pagesOf("all")) // Windows refuses this during a copy
	copySome(int(l.Size()))
	requireDeltas(t, backup, "a|b", "c")
}
