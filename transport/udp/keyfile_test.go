package udp

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/transport/internal/secretfile"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

func writeFile(t *testing.T, name, content string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestKeyFileRoundTrip(t *testing.T) {
	a, b := testKey(1), testKey(2)
	name := filepath.Join(t.TempDir(), "keys")
	writeFile(t, name, "# primary\n\n  "+a.Text()+" # a comment\r\n"+strings.TrimRight(b.Text(), "=")) // no newline at the end
	keys, err := ReadKeyFile(name)
	if err != nil || fmt.Sprint(keys) != fmt.Sprint([]Key{a, b}) {
		t.Fatalf("keys %v, %v", keys, err)
	}
	if err := WriteKeyFile(name, b, a); err != nil {
		t.Fatal(err)
	}
	keys, err = ReadKeyFile(name)
	if err != nil || fmt.Sprint(keys) != fmt.Sprint([]Key{b, a}) {
		t.Fatalf("read after write: %v, %v", keys, err)
	}
	info, err := os.Stat(name)
	if err != nil || secretfile.HasModes && info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	if files, err := os.ReadDir(filepath.Dir(name)); err != nil || len(files) != 1 {
		t.Errorf("files in the folder: %v, %v; want only the key file", files, err)
	}
}

func TestKeyFileErrorsContainLineAndRemedy(t *testing.T) {
	good, dir := testKey(1).Text(), t.TempDir()
	tooMany := ""
	for n := range byte(MaxKeys + 1) {
		tooMany += testKey(n+1).Text() + "\n"
	}
	for name, test := range map[string]struct {
		content string
		want    []string
	}{
		"short key":     {good + "\n" + good[:20] + "\n", []string{":2: the key has 15 bytes: give 32", "hearsay keygen"}},
		"two errors":    {"AAAA\n#\n!\n", []string{":1: the key has 3 bytes", ":3: the key is not base64"}},
		"empty":         {"", []string{"no key", "hearsay keygen -file "}},
		"only comments": {"# nothing\n", []string{"no key"}},
		"too many keys": {tooMany, []string{"has 9 keys: keep at most 8"}},
		"too large":     {strings.Repeat("#\n", maxKeyFileBytes), []string{"is larger than 64 KiB"}},
	} {
		file := filepath.Join(dir, strings.ReplaceAll(name, " ", "-"))
		writeFile(t, file, test.content)
		_, err := ReadKeyFile(file)
		for _, want := range append(test.want, file) {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: error %v does not contain %q", name, err, want)
			}
		}
		if err != nil && strings.Contains(err.Error(), good[:15]) {
			t.Errorf("%s: the error contains a key: %v", name, err)
		}
	}
	_, err := ReadKeyFile(filepath.Join(dir, "none"))
	if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "hearsay keygen") {
		t.Errorf("error for a missing file: %v", err)
	}
	if err := WriteKeyFile(filepath.Join(dir, "no folder", "keys"), testKey(1)); err == nil {
		t.Error("no error for a key file in a missing folder")
	}
}

func TestOpenWithKeyFile(t *testing.T) {
	inMemory(t, func(t *testing.T, network *memory) {
		config := Config{Conn: network.socket(t), KeyFile: filepath.Join(t.TempDir(), "keys")}
		if _, err := config.Open(transporttest.LocalNode("a")); err == nil || !strings.Contains(err.Error(), "KeyFile: ") {
			t.Fatalf("Open without the file: %v", err)
		}
		writeFile(t, config.KeyFile, testKey(1).Text())
		if err := os.Chmod(config.KeyFile, 0o644); err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		local := transporttest.LocalNode("a")
		local.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		a, err := config.Open(local)
		if err != nil {
			t.Fatal(err)
		}
		defer a.Close()
		if secretfile.HasModes && !strings.Contains(log.String(), "chmod 600") || strings.Contains(log.String(), "plaintext") {
			t.Errorf("warnings:\n%s", &log)
		}
		config.Conn = network.socket(t)
		b, err := config.Open(transporttest.LocalNode("b"))
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		if err := a.Send(probe(b.Info().LocalAddr, 1)); err != nil {
			t.Fatal(err)
		}
		if got := await(t, b); got.Envelope.Sequence != 1 {
			t.Errorf("envelope %d received, want 1", got.Envelope.Sequence)
		}
	})
}

func TestChangedKeyFileIsReloaded(t *testing.T) {
	a, b := testKey(1), testKey(2)
	name := filepath.Join(t.TempDir(), "keys")
	written := time.Now().Add(-time.Hour)
	write := func(content string) {
		t.Helper()
		writeFile(t, name, content)
		written = written.Add(time.Second) // the clock of a file system may be coarse
		if err := os.Chtimes(name, written, written); err != nil {
			t.Fatal(err)
		}
	}
	var log bytes.Buffer
	write(a.Text())
	file, err := openKeyFile(name, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	want := func(step, logged string, keys ...Key) {
		t.Helper()
		log.Reset()
		file.refresh()
		if got, want := file.keys.String(), keyringOf(keys[0], keys[1:]...).String(); got != want {
			t.Fatalf("%s: keys %s, want %s", step, got, want)
		}
		if got := log.String(); logged == "" && got != "" || !strings.Contains(got, logged) || strings.Contains(got, a.Text()[:12]) {
			t.Errorf("%s: logged %q, want %q", step, got, logged)
		}
	}
	want("unchanged", "", a)
	write(a.Text() + "\n" + b.Text())
	want("key added", "keys reloaded", a, b)
	want("unchanged again", "", a, b)
	write(b.Text() + "\n" + a.Text())
	want("primary key changed", "primary="+b.ID().String(), b, a)
	write("half a ke")
	want("invalid", "keeping the old keys", b, a)
	want("still invalid", "", b, a)
	write(b.Text())
	want("valid again", "keys reloaded", b)
	if err := os.Remove(name); err != nil {
		t.Fatal(err)
	}
	want("removed", "keeping the old keys", b)
	want("still removed", "", b)
	write(b.Text())
	want("created again", "keys reloaded", b)
	// These two files have the same size and the same time.
	for _, keys := range [][]Key{{a, b}, {b, a}} {
		if err := errors.Join(WriteKeyFile(name, keys...), os.Chtimes(name, written, written)); err != nil {
			t.Fatal(err)
		}
		want("replaced", "primary="+keys[0].ID().String(), keys...)
	}
}
