package diskstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var flips = flag.Int("flips", 60, "number of flipped bits in TestFlippedBitGivesNoWrongData")

var storeFiles = []string{formatName, oddLogName, evenLogName, databaseName}

// closedStore returns the directory of a store whose free pages have outdated values.
func closedStore(t *testing.T) (dir string, values map[string][]byte) {
	s := open(t, t.TempDir())
	for _, prefix := range []string{"old", "new"} {
		values = numbered(os.Getpagesize()/16, prefix)
		must(t, write(s, values))
	}
	must(t, s.Close())
	return s.dir, values
}

func copyOf(t *testing.T, dir string) string {
	copied := t.TempDir()
	must(t, os.CopyFS(copied, os.DirFS(dir)))
	return copied
}

func edit(t *testing.T, dir, name string, change func([]byte) []byte) {
	content, err := os.ReadFile(filepath.Join(dir, name))
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, name), change(content), fileMode))
}

func openAndRead(t *testing.T, dir string, values map[string][]byte) error {
	s, err := Open(dir)
	if err != nil {
		return err
	}
	defer s.Close()
	return readAll(t, s, values)
}

func TestFlippedBitGivesNoWrongData(t *testing.T) {
	testenv.Slow(t)
	original, values := closedStore(t)
	random := rand.New(rand.NewPCG(testenv.Seed(1), 0))
	for range *flips {
		dir := copyOf(t, original)
		edit(t, dir, databaseName, func(b []byte) []byte {
			page := random.IntN(len(bytes.TrimRight(b, "\x00")) / os.Getpagesize())
			offset := random.IntN(os.Getpagesize() >> random.IntN(9)) // the structure is at the beginning
			b[page*os.Getpagesize()+offset] ^= 1 << random.IntN(8)
			return b
		})
		if err := openAndRead(t, dir, values); err != nil && !errors.Is(err, errDamaged) {
			t.Error(err)
		}
		must(t, os.RemoveAll(dir))
	}
}

func TestDamagedStructureIsAnError(t *testing.T) {
	original, values := closedStore(t)
	database, err := openDatabase(filepath.Join(original, databaseName))
	must(t, err)
	var root, meta uint64
	must(t, database.view(func(tx *bbolt.Tx) error {
		root, meta = uint64(tx.Bucket(recordsBucket).Root()), uint64(tx.ID()%metaPages)
		return nil
	}))
	must(t, database.close())
	order := binary.NativeEndian
	page := func(b []byte, id uint64) []byte { return b[int(id)*os.Getpagesize():] }
	child := func(b []byte) []byte { return page(b, root)[pageHeaderBytes+branchItemBytes+8:] }
	leaf := func(b []byte) []byte { return page(b, order.Uint64(child(b))) }
	freelist := func(b []byte) []byte { return page(b, order.Uint64(page(b, meta)[freelistOffset:])) }
	for name, damage := range map[string]func([]byte){
		"cycle":             func(b []byte) { order.PutUint64(child(b), root) },
		"used page is free": func(b []byte) { order.PutUint64(freelist(b)[pageHeaderBytes:], root) },
		"last meta page":    func(b []byte) { page(b, meta)[freelistOffset]++ },
		"lost records":      func(b []byte) { order.PutUint16(leaf(b)[10:], 1) },
		"zeroed leaf":       func(b []byte) { clear(leaf(b)[:512]) },
		"changed note":      func(b []byte) { leaf(b)[bytes.Index(leaf(b), []byte("new"))]++ },
	} {
		t.Run(name, func(t *testing.T) {
			dir := copyOf(t, original)
			var before []byte
			edit(t, dir, databaseName, func(b []byte) []byte { damage(b); before = b; return b })
			requireText(t, openAndRead(t, dir, values), "is damaged")
			after, err := os.ReadFile(filepath.Join(dir, databaseName))
			must(t, err)
			if size := os.Getpagesize(); !bytes.Equal(page(before, root)[:size], page(after, root)[:size]) {
				t.Error("the store has overwritten the root of its records")
			}
		})
	}
}

func TestMissingOrTruncatedFileIsAnError(t *testing.T) {
	original, values := closedStore(t)
	for _, name := range storeFiles {
		for _, damage := range []func(dir string){
			func(dir string) { must(t, os.Remove(filepath.Join(dir, name))) },
			func(dir string) { edit(t, dir, name, func([]byte) []byte { return nil }) },
			func(dir string) { edit(t, dir, name, func(b []byte) []byte { return b[:len(b)/4] }) },
			func(dir string) {
				edit(t, dir, name, func(b []byte) []byte { return bytes.Repeat([]byte("x"), len(b)) })
			},
		} {
			dir := copyOf(t, original)
			damage(dir)
			for range 2 { // the first attempt must neither hide the damage nor keep a lock
				requireText(t, openAndRead(t, dir, values), dir, "is damaged", "move the whole directory away")
			}
		}
	}
}

func TestDamagedValueFailsAloneAndCanBeReplaced(t *testing.T) {
	s := open(t, t.TempDir())
	values := map[string][]byte{"a": []byte("precious"), "b": []byte("other")}
	must(t, errors.Join(write(s, values), s.SetNote("a", nil), s.Close()))
	edit(t, s.dir, databaseName, func(b []byte) []byte { return bytes.ReplaceAll(b, values["a"], []byte("previous")) })
	s = open(t, s.dir)
	_, err := s.Save("a")
	requireText(t, err, `key "a"`, "is damaged")
	_, err = s.Save("b")
	must(t, errors.Join(err, write(s, values), s.Close()))
	must(t, openAndRead(t, s.dir, values))
}

func TestOpenRefusesWhatIsNotItsStore(t *testing.T) {
	inUse, foreign, newer := open(t, t.TempDir()).dir, t.TempDir(), t.TempDir()
	file := filepath.Join(foreign, "kv.db")
	must(t, os.WriteFile(file, nil, fileMode))
	must(t, os.WriteFile(filepath.Join(newer, formatName), []byte("hearsay diskstore 3\n"), fileMode))
	for dir, remedy := range map[string]string{
		"": "name one", inUse: "stop the process", foreign: "subdirectory", file: "name a directory", newer: "run the newer version",
	} {
		_, err := Open(dir)
		requireText(t, err, dir, remedy)
	}
	for _, dir := range []string{foreign, newer} {
		if entries, _ := os.ReadDir(dir); len(entries) != 1 {
			t.Errorf("the directory has %v", entries)
		}
	}
}

func TestOpenCompletesAnInterruptedCreation(t *testing.T) {
	for _, files := range []map[string]string{
		{formatName: "", "lost+found": ""},
		{formatName: "hearsay diskstore 1\n", oddLogName: "", databaseName + ".new": "begun"},
	} {
		dir := t.TempDir()
		for name, content := range files {
			must(t, os.WriteFile(filepath.Join(dir, name), []byte(content), fileMode))
		}
		must(t, openAndRead(t, dir, nil))
	}
}

func TestFilesArePrivate(t *testing.T) {
	if runtime.GOOS == "windows" {
		testenv.NotApplicable(t, "Windows has no modes")
	}
	s := open(t, filepath.Join(t.TempDir(), "a", "b"))
	must(t, s.Close())
	for _, name := range append(storeFiles, ".", "..") {
		info, err := os.Stat(filepath.Join(s.dir, name))
		if must(t, err); info.Mode()&0o077 != 0 {
			t.Errorf("%s has the mode %v", name, info.Mode())
		}
	}
}

// Each recorded store has crashed with data in both its database and its log.
func TestRecordedFormatsOpen(t *testing.T) {
	if binary.NativeEndian.Uint16([]byte{1, 0}) != 1 {
		testenv.NotApplicable(t, "the record is from a little-endian machine")
	}
	values := map[string][]byte{"": {}, strings.Repeat("k", 300): []byte("in the tree"), "deleted": nil, "changed": []byte("in the log")}
	migrated := open(t, copyOf(t, "testdata/format1"))
	requireFormat2(t, migrated)
	must(t, readAll(t, migrated, values))
	values["k"] = bytes.Repeat([]byte("apart"), 200)
	must(t, openAndRead(t, copyOf(t, "testdata/format2"), values))
}
