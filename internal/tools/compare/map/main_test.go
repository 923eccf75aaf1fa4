//go:build linux

package main

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestMain(m *testing.M) {
	if os.Getenv(workerVariable) != "" {
		serveParent()
		return
	}
	m.Run()
}

// The seeded records repeat formats of package sharded, so this fails if members no longer understand them.
func TestSeededKeysAreExportedAndExpire(t *testing.T) {
	testenv.Long(t)
	var out strings.Builder
	err := measureSize(t.Context(), []string{"-keys=500", "-idle=0", "-steps=export,expire"}, &out)
	if err != nil || !strings.Contains(out.String(), "| expire |") {
		t.Errorf("%v\n%s", err, &out)
	}
}

// brokenDatabase refuses writes, and has no values.
type brokenDatabase struct{}

func (brokenDatabase) put(context.Context, string, []byte) error { return errors.New("refused") }
func (brokenDatabase) get(context.Context, string) (int, error)  { return 0, nil }

func TestFailedWritesAndMissingValuesAreNoResult(t *testing.T) {
	w := Worker{db: brokenDatabase{}}
	for _, isRead := range []bool{false, true} {
		err := w.Run(Load{Clients: 2, Keys: 10, Bytes: smallBytes, IsRead: isRead}, new(Outcome))
		if err == nil {
			t.Errorf("with IsRead=%v, the load has succeeded", isRead)
		}
	}
}
