package sharded_test

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// fileStore is a directory with a file for each key and each note. It implements sharded.DurableStore. Keys are any bytes, so
// the names of the files are hexadecimal. That limits a key to about 120 bytes.
type fileStore string

// The endings of the files.
const (
	dataFile = ".data"
	noteFile = ".note"
)

// Save returns the data of a key, or nil.
func (s fileStore) Save(key string) ([]byte, error) { return s.read(key, dataFile) }

// Load replaces or removes the data of a key.
func (s fileStore) Load(key string, saved []byte) error { return s.write(key, dataFile, saved) }

// Keys returns the keys that have data.
func (s fileStore) Keys() ([]string, error) { return s.list(dataFile) }

// SetNote replaces or removes a note.
func (s fileStore) SetNote(name string, note []byte) error { return s.write(name, noteFile, note) }

// Notes returns all notes.
func (s fileStore) Notes() (map[string][]byte, error) {
	names, err := s.list(noteFile)
	notes := map[string][]byte{}
	for _, name := range names {
		if notes[name], err = s.read(name, noteFile); err != nil {
			break
		}
	}
	return notes, err
}

func (s fileStore) path(name, ending string) string {
	return filepath.Join(string(s), hex.EncodeToString([]byte(name))+ending)
}

func (s fileStore) list(ending string) (names []string, err error) {
	files, err := os.ReadDir(string(s))
	for _, file := range files {
		encoded, isListed := strings.CutSuffix(file.Name(), ending)
		if name, err := hex.DecodeString(encoded); isListed && err == nil {
			names = append(names, string(name))
		}
	}
	return names, err
}

func (s fileStore) read(name, ending string) ([]byte, error) {
	content, err := os.ReadFile(s.path(name, ending))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return content, err
}

// write returns when the change is on the disk. After a crash, the file has its old or its new content.
func (s fileStore) write(name, ending string, content []byte) error {
	path := s.path(name, ending)
	if content == nil {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return s.syncDir()
	}
	file, err := os.Create(path + ".new")
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	if err := os.Rename(file.Name(), path); err != nil {
		return err
	}
	return s.syncDir()
}

func (s fileStore) syncDir() error {
	if runtime.GOOS == "windows" { // which cannot
		return nil
	}
	dir, err := os.Open(string(s))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// appendText appends to the text of a key, and returns all of it.
var appendText = sharded.ByKey(hearsay.NewMethod[wire.StringValue, wire.StringValue]("texts/append"))

// startTexts starts the service on a real or simulated node.
func startTexts(node hearsay.AnyNode, dir string) (*sharded.Service, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	group, err := quorum.Start(node, quorum.Config{Expect: 3})
	if err != nil {
		return nil, err
	}
	store := fileStore(dir)
	service, err := sharded.Start(node, sharded.Config{Placement: placement.Config{Shards: 8, Copies: 3, Quorum: group}}, store)
	if err != nil {
		return nil, err
	}
	return service, appendText.Handle(service, func(_ context.Context, key string, more *wire.StringValue) (*wire.StringValue, error) {
		text, err := store.Save(key)
		if err != nil {
			return nil, err
		}
		all := string(text) + more.Value
		return &wire.StringValue{Value: all}, store.Load(key, []byte(all))
	})
}

// Three members keep their data in files, so it outlives a crash of all. The cluster is simulated, and the files are real.
func ExampleDurableStore() {
	dir, err := os.MkdirTemp("", "texts")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	services := map[string]*sharded.Service{}
	withDataDir := func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} }
	cluster, err := sim.New(sim.Options{Nodes: 3, Seed: 1, Config: withDataDir, Main: func(n *sim.Node) (err error) {
		services[n.ID()], err = startTexts(n, filepath.Join(dir, n.ID()))
		return err
	}})
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()
	run := func(d time.Duration) {
		if err := cluster.Run(d); err != nil {
			log.Fatal(err)
		}
	}
	say := func(text string) {
		run(30 * time.Second)
		cluster.Node("n0").Go(func() {
			all, err := appendText.Call(context.Background(), services["n0"], "greeting", &wire.StringValue{Value: text})
			if err != nil {
				log.Fatal(err)
			}
			fmt.Println(all.Value)
		})
		run(time.Second)
	}
	say("hello")
	for _, n := range cluster.Nodes() {
		n.Crash()
	}
	for _, n := range cluster.Nodes() {
		n.Start()
	}
	say(", again")
	// Output:
	// hello
	// hello, again
}
