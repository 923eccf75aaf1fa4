package main

import (
	"crypto/tls"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

func TestCertCreatesValidPairs(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "certs")
	if code, out, errs := thisHost().invoke(t, "cert", "ca", "-cluster", "prod", "-dir", dir); code != 0 || errs != "" || !strings.Contains(out, "ca.pem") {
		t.Fatalf("cert ca: %d, %q, %q", code, out, errs)
	}
	if code, _, errs := thisHost().invoke(t, "cert", "node", "-cluster", "prod", "-id", "eu/1", "-id", "eu/2", "-dir", dir); code != 0 {
		t.Fatalf("cert node: %d, %q", code, errs)
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "eu%2F1.pem"), filepath.Join(dir, "eu%2F1.key"))
	if err != nil {
		t.Fatal(err)
	}
	if id, err := identity.NodeID(pair.Leaf, "prod"); id != "eu/1" || err != nil {
		t.Errorf("the certificate is for %q, %v", id, err)
	}
	if _, err := tls.LoadX509KeyPair(filepath.Join(dir, "eu%2F2.pem"), filepath.Join(dir, "eu%2F2.key")); err != nil {
		t.Errorf("the second node of one command: %v", err)
	}
	err = fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		found, err := entry.Info()
		if err == nil && found.Mode().Perm() != 0o600 {
			t.Errorf("%s has mode %v, want 0600", path, found.Mode().Perm())
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}
