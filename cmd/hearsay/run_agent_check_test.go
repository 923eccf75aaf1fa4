package main

import (
	"bytes"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestCheckReadsAllFilesAndStartsNothing(t *testing.T) {
	testenv.Kernel(t)
	t.Chdir(t.TempDir())
	inUse, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer inUse.Close()
	for name, content := range map[string]string{
		"keys":      "\ufeff# from Notepad\r\"AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\"\r",
		"seeds":     "\ufeffa.invalid, b.invalid\r\n127.0.0.1:7\r\n",
		"bad-seeds": "a.invalid\n127.0.0.1 7000\n10.0.0.256\n; b.invalid\n",
		"latin1":    "a.invalid\n# caf\xe9\n",
		"damaged":   "{",
		"foreign":   `{"version":1,"cluster":"hearsay","node_id":"n2"}`,
	} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const quic = "-set additional_transports=quic -set quic.listen=127.0.0.1:0 -set quic.cert_file=keys -set quic.key_file=keys -set quic.ca_file=keys"
	for _, test := range []struct {
		flags, want string
		code        int
	}{
		{"-key keys -set seeds_file=seeds -leave-timeout 5sec", `node "n1" in cluster "hearsay" is valid`, 0},
		{"-set state_file=damaged", "will rename it", 0},
		{"-key keys -strict", "udp.key_file ", 0},
		{"-strict -set seeds=localhost", `["localhost:7946"]`, 0},
		{"-strict -set state_file=damaged -log-level error", "will rename it", 78},
		{"-strict -set cluster='prod'", "-strict allows no warning", 78},
		{"-set seeds=a.invalid", "a seed is on another host, but the agent listens on", 0},
		{"-set seeds=a.invalid -listen 127.0.0.1:7946", "but without a key the agent reaches only this host", 0},
		{"-set seeds_file=seeds -strict", "a seed is on another host", 78},
		{"-strict -check=false", "-strict requires -check", 2},
		{"-this-host -check=false", "-this-host requires -check", 2},
		{"-set quic.listen=7947", "write transport: quic", 0},
		{"-key seeds", "seeds:1: the key is not base64", 78},
		{"-set seeds_file=bad-seeds", "bad-seeds:2: ", 78},
		{"-set seeds_file=bad-seeds", "bad-seeds:3: ", 78},
		{"-set seeds_file=bad-seeds", "bad-seeds:4: the line has a semicolon", 78},
		{"-set seeds_file=latin1", "latin1: line 2: the text is not UTF-8", 78},
		{"-key latin1", "latin1: line 2: the text is not UTF-8", 78},
		{"-on-event ./caf\xe9", "is not UTF-8", 2},
		{"-kv -kv-memory 2000GiB", "out of range", 78},
		{"-strict -set zone=a -set zone=b", "-strict allows no warning", 78},
		{"-strict -set services=web=80,api=81 -health-check web=ttl:1m", "-strict allows no warning", 78},
		{"-strict -metrics 192.0.2.1:9746", "could not start on this host", 0},
		{"-set state_file=foreign", "state file of another node", 0},
		{quic, "contains no certificate", 78},
		{"-admin tcp://192.0.2.1:1", "-admin: ", 78},
		{"-admin unix:///missing/admin.sock", "must exist", 78},
		{"-web 127.0.0.1:9747 -metrics :9747", "give another one", 78},
		{"-web 9747", "give a loopback address", 2},
	} {
		var out bytes.Buffer
		args := strings.Fields("agent -check -id n1 -admin tcp://127.0.0.1:0 -listen " + inUse.LocalAddr().String() + " " + test.flags)
		if code := run(t.Context(), thisHost(), args, &out, &out); code != test.code || !strings.Contains(out.String(), test.want) {
			t.Errorf("%s: exit code %d, want %d and %q in:\n%s", test.flags, code, test.code, test.want, &out)
		}
		if strings.Contains(out.String(), "AAECAwQF") {
			t.Errorf("%s prints the key:\n%s", test.flags, &out)
		}
	}
	if _, err := os.Stat("damaged"); err != nil {
		t.Errorf("the check has changed a file: %v", err)
	}
}

func TestCheckFailsForWhatStopsTheStart(t *testing.T) {
	testenv.Kernel(t)
	t.Chdir(t.TempDir())
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	log, err := logfile.Open("other.db", logfile.Header{Kind: logfile.ClusterState, Cluster: "other"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(log.Append(slices.Values([][]byte{{1}})), log.Close(), os.Symlink("missing", "link"),
		os.WriteFile("script", []byte("#!/usr/bin/env absent-interpreter\n"), 0o700),
		os.WriteFile("text", []byte(strings.Repeat("some text\n", 50)), 0o600)); err != nil {
		t.Fatal(err)
	}
	sockets, err := os.MkdirTemp("", "check") // short enough for a socket
	if err == nil {
		err = os.WriteFile(filepath.Join(sockets, "file"), nil, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(sockets)
	fill := strings.NewReplacer("TAKEN", taken.Addr().String(), "SOCKETS", "unix://"+sockets, "FOREIGN", "192.0.2.1:7000", "LONG", strings.Repeat("x", 700))
	for _, test := range []struct {
		flags, want string
		forAnyHost  int
	}{
		{"-kv -kv-file other.db", `"other"`, exitDone},
		{"-kv -kv-file text", "text", exitDone},
		{"-kv -kv-file missing/kv.db", "missing", daemon.ExitConfig},
		{"-kv -kv-file new -data-dir new", "also given as a file", daemon.ExitConfig},
		{"-data-dir link/data", "is a link to missing", exitDone},
		{"-kv -kv-file .", "file", daemon.ExitConfig},
		{"-insecure -listen FOREIGN", "192.0.2.1", exitDone},
		{"-dns FOREIGN", "-dns", exitDone},
		{"-metrics FOREIGN", "-metrics", exitDone},
		{"-metrics TAKEN", "-metrics", exitDone},
		{"-set agent.web=TAKEN", "-set agent.web", exitDone},
		{"-on-event ./script", "absent-interpreter", exitDone},
		{"-handle a=./script -health-check a=./script -on-message t=./script", "absent-interpreter", exitDone},
		{"-handle a=./script -handle b=./gone", "gone", daemon.ExitConfig},
		{"-dns TAKEN", "-dns", exitDone},
		{"-read-only tcp://TAKEN", "-read-only", exitDone},
		{"-dns 7001 -metrics :7001", "give another one", daemon.ExitConfig},
		{"-dns 7001 -listen 127.0.0.1:7001", "give another one", daemon.ExitConfig},
		{"-read-only SOCKETS/file", "-read-only", daemon.ExitConfig},
		{"-admin SOCKETS/file", "-admin", daemon.ExitConfig},
		{"-placement name=a,shards=1 -placement name=a,shards=2", `"a"`, daemon.ExitConfig},
		{"-set state_budget=1KiB -set labels=a=LONG -set services=a-service-with-a-long-name=1,web=2 -health-check job@web=ttl:1m", "over budget", daemon.ExitConfig},
	} {
		line := "agent -id n1 -admin SOCKETS/admin " + test.flags
		if !strings.Contains(line, "-listen") {
			line += " -listen 127.0.0.1:0"
		}
		for _, mode := range []string{"-check -this-host", ""} {
			var out bytes.Buffer
			args := strings.Fields(fill.Replace(line + " " + mode))
			code := run(testenv.Context(t), thisHost(), args, &out, &out)
			if code == exitDone || mode != "" && code != daemon.ExitConfig || !strings.Contains(out.String(), test.want) {
				t.Fatalf("%s %s: exit code %d, want a failure with %q in:\n%.2000s", test.flags, mode, code, test.want, &out)
			}
		}
		args := strings.Fields(fill.Replace(line + " -check -strict"))
		code, _, log := thisHost().invoke(t, args...)
		if code != test.forAnyHost || !strings.Contains(log, strings.Trim(test.want, `"`)) {
			t.Errorf("%s without -this-host: exit code %d, want %d and %q in:\n%s", test.flags, code, test.forAnyHost, test.want, log)
		}
	}
}

func TestCheckPassesBesideItsAgent(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		line := strings.Fields("agent -id a -log json -dns 8600 -metrics 127.0.0.1:9746 -kv -expect 1 -data-dir " + t.TempDir())
		a := awaitAgent(t, h.begin(t, append(line, "-admin", "tcp://127.0.0.1:7000")...))
		h.mustRun(t, "kv", "set", "a", "b", "-wait", "all", "-admin", a.address)
		for flags, want := range map[string]int{
			"-admin tcp://127.0.0.1:7000 -strict -this-host": exitDone, "-admin tcp://127.0.0.1:7001 -this-host": exitDone,
			"-admin tcp://127.0.0.1:7001 -strict": exitDone, "-admin tcp://127.0.0.1:7001 -strict -this-host": daemon.ExitConfig,
		} {
			if code, _, log := h.invoke(t, slices.Concat(line, strings.Fields("-check "+flags))...); code != want {
				t.Errorf("%s: exit code %d, want %d:\n%s", flags, code, want, log)
			}
		}
	})
}
