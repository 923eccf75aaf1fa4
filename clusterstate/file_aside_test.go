//go:build unix

package clusterstate

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// onRealFile returns one member with the file state.db in a directory.
func onRealFile(t *testing.T, dir string) *rig {
	r := &rig{t: t, stores: map[*sim.Node]*Store{}}
	r.must(os.MkdirAll(dir, 0o700))
	var err error
	r.Cluster, err = sim.New(sim.Options{Nodes: 1, Seed: testenv.Seed(1), Converged: true, Main: func(n *sim.Node) (err error) {
		r.stores[n], err = Open(n, Config{File: filepath.Join(dir, "state.db")})
		return err
	}})
	r.must(err)
	t.Cleanup(r.Close)
	r.must(r.Run(5 * time.Second))
	return r
}

func TestFileThatReplacesTheOneInUseIsSetAside(t *testing.T) {
	for name, replace := range map[string]func(name string, content []byte) error{
		"cp": func(name string, content []byte) error { return os.WriteFile(name, content, 0o600) },
		"mv": func(name string, content []byte) error {
			return errors.Join(os.Remove(name), os.WriteFile(name, content, 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := onRealFile(t, t.TempDir())
			file := r.store(0).config.File
			r.fill(0, 2, 1)
			r.rest()
			backup, err := os.ReadFile(file)
			r.write(0, removeOp(0))
			r.rest()
			r.must(errors.Join(err, replace(file, backup)))
			r.write(0, setOp(2, 1))
			_, err = r.do(0, time.Second, waitFor(1))
			r.must(err)
			r.rest()
			aside, _ := filepath.Glob(file + ".replaced-*")
			if len(aside) != 1 || r.finding(0, "clusterstate-set-aside") == "" {
				t.Fatalf("the files set aside are %v, or the finding is missing", aside)
			}
			if kept, _ := os.ReadFile(aside[0]); !bytes.Equal(kept, backup) {
				t.Error("the backup has changed")
			}
			r.node(0).Restart()
			r.expectKeys(0, 1, 2)
		})
	}
}
