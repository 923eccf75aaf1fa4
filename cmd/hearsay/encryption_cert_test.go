package main

import (
	"crypto/tls"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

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

func TestCommandInTheStartErrorRenewsAnExpiredCertificate(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		t.Chdir(t.TempDir())
		h.mustRun(t, "cert", "ca", "-cluster", "a b")
		h.mustRun(t, "cert", "node", "-cluster", "a b", "-id", "a", "-validity", "1h")
		time.Sleep(2 * time.Hour)
		check := strings.Fields("agent -check -id a -set transport=tcp -listen 127.0.0.1:7946 " +
			"-set tls.ca_file=ca.pem -set tls.cert_file=a.pem -set tls.key_file=a.key -admin " + anyPort)
		check = append(check, "-set", "cluster=a b")
		_, _, errs := h.invoke(t, check...)
		requireAll(t, errs, "certificate expired on")
		h.mustRun(t, (&ward{T: t}).commandIn(errs, "cert node")...)
		h.mustRun(t, check...)
	})
}
