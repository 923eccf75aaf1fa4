package certs

import (
	"bytes"
	"crypto/x509"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
)

func TestReloadKeepsOldCertificatesIfFilesAreInvalid(t *testing.T) {
	dir := t.TempDir()
	ca, err := devca.New("prod", devca.Options{})
	if err != nil {
		t.Fatal(err)
	}
	issue := func() devca.Pair {
		pair, err := ca.Issue("a", devca.Options{})
		if err := errors.Join(err, ca.Write(dir, true), pair.Write(dir, true)); err != nil {
			t.Fatal(err)
		}
		return pair
	}
	pair := issue()
	var log bytes.Buffer
	config := Config{CertFile: pair.CertFile(dir), KeyFile: pair.KeyFile(dir), CAFile: filepath.Join(dir, "ca.pem")}
	store, err := Open(config, transport.LocalNode{NodeID: "a", Cluster: "prod"}.WithDefaults(), slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	serial := func() string { return store.current.Load().client.Certificates[0].Leaf.SerialNumber.String() }
	now, first := time.Now(), serial()
	reloads := 0
	store.onReload = func(*x509.CertPool) { reloads++ }

	store.reload(now)
	if serial() != first || log.Len() > 0 {
		t.Fatalf("unchanged files were reloaded: %s", &log)
	}
	renewed := issue().Certificate.SerialNumber.String()
	store.reload(now)
	if serial() != renewed || !strings.Contains(log.String(), "reloaded") {
		t.Fatalf("changed files were not loaded: %s", &log)
	}

	for name, spoil := range map[string]func() error{
		"malformed": func() error { return os.WriteFile(config.CertFile, []byte("no PEM"), 0o600) },
		"gone":      func() error { return os.Remove(config.CAFile) },
	} {
		log.Reset()
		if err := spoil(); err != nil {
			t.Fatal(err)
		}
		store.reload(now)
		if serial() != renewed || !strings.Contains(log.String(), "cannot load") {
			t.Fatalf("%s: invalid files were loaded, or the log has no warning: %s", name, &log)
		}
	}
	renewed = issue().Certificate.SerialNumber.String()
	store.reload(now)
	if serial() != renewed {
		t.Fatal("repaired files were not loaded")
	}
	if reloads != 2 {
		t.Errorf("%d calls of onReload, want 2", reloads)
	}

	log.Reset()
	for range 2 {
		store.reload(store.leaf.NotAfter.Add(-time.Hour))
	}
	if got := strings.Count(log.String(), "expires soon"); got != 1 {
		t.Errorf("%d warnings about the expiry, want 1: %s", got, &log)
	}
}

// Tools that fix the times of files, and file systems with a coarse clock, make such replacements.
func TestReloadNoticesReplacedFilesOfEqualSizeAndTime(t *testing.T) {
	dir := t.TempDir()
	ca, err := devca.New("prod", devca.Options{})
	if err := errors.Join(err, ca.Write(dir, true)); err != nil {
		t.Fatal(err)
	}
	issue := func() devca.Pair {
		fresh, modified := t.TempDir(), time.Unix(1e9, 0)
		pair, err := ca.Issue("a", devca.Options{})
		if err := errors.Join(err, pair.Write(fresh, true)); err != nil {
			t.Fatal(err)
		}
		for _, file := range []string{pair.CertFile(fresh), pair.KeyFile(fresh)} {
			text, err := os.ReadFile(file)
			text = append(text, bytes.Repeat([]byte("\n"), 4096-len(text))...) // signatures differ in length
			if err := errors.Join(err, os.WriteFile(file, text, 0o600), os.Chtimes(file, modified, modified),
				os.Rename(file, filepath.Join(dir, filepath.Base(file)))); err != nil {
				t.Fatal(err)
			}
		}
		return pair
	}
	pair := issue()
	config := Config{CertFile: pair.CertFile(dir), KeyFile: pair.KeyFile(dir), CAFile: ca.Pair.CertFile(dir)}
	store, err := Open(config, transport.LocalNode{NodeID: "a", Cluster: "prod"}.WithDefaults(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	store.onReload = func(*x509.CertPool) {}
	store.reload(time.Now()) // on Windows, the first comparison reads the identity of a file

	renewed := issue()
	store.reload(time.Now())
	if !store.leaf.Equal(renewed.Certificate) {
		t.Fatal("the replaced files were not loaded")
	}
}

func TestNoOrderOfStepsRemovesTheAuthorityInUse(t *testing.T) {
	dir := t.TempDir()
	var authorities, pairs [2]devca.Pair // old and new
	for i := range pairs {
		ca, err := devca.New("prod", devca.Options{})
		if err != nil {
			t.Fatal(err)
		}
		authorities[i] = ca.Pair
		if pairs[i], err = ca.Issue("a", devca.Options{}); err != nil {
			t.Fatal(err)
		}
	}
	install := func(ca, pair int) {
		if err := errors.Join(authorities[ca].Write(dir, true), pairs[pair].Write(dir, true)); err != nil {
			t.Fatal(err)
		}
	}
	install(0, 0)
	config := Config{CertFile: pairs[0].CertFile(dir), KeyFile: pairs[0].KeyFile(dir), CAFile: authorities[0].CertFile(dir)}
	store, err := Open(config, transport.LocalNode{NodeID: "a", Cluster: "prod"}.WithDefaults(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	store.onReload = func(*x509.CertPool) {}
	for _, step := range []struct{ ca, pair int }{{1, 0}, {0, 1}, {1, 1}, {0, 1}, {0, 0}} {
		before := store.current.Load()
		install(step.ca, step.pair)
		store.reload(time.Now())
		if isLoaded := store.current.Load() != before; isLoaded != (step.ca == step.pair) {
			t.Errorf("%+v: loaded is %v", step, isLoaded)
		}
	}
}
