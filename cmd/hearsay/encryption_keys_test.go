package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestAuthorityIsWatchedAndReplaced(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	inBubble(t, func(t *testing.T, h host) {
		line := func(text string) string { t.Helper(); return h.mustRun(t, strings.Fields(text)...) }
		install := func(to string, from ...string) {
			var all []byte
			for _, file := range from {
				content, err := os.ReadFile(file)
				all = append(all, content...)
				if err != nil {
					t.Fatal(err)
				}
			}
			if err := errors.Join(os.WriteFile("next", all, 0o600), os.Rename("next", to)); err != nil {
				t.Fatal(err)
			}
		}
		line("cert ca -cluster test -dir old -validity 2m")
		requireAll(t, line("cert node -cluster test -dir old -id a -id b -id c"), "no certificate is valid for longer")
		line("cert ca -cluster test -dir new")
		h.requireFailure(t, exitFailure, "give another -dir", "cert", "ca", "-cluster", "test", "-dir", "new")
		line("cert node -cluster test -dir new -id a -id b -id c")
		ids, file := []string{"a", "b", "c"}, filepath.Join(dir, "node.yaml")
		if err := os.WriteFile(file, []byte("cluster: test\ntransport: quic\nquic: {listen: '127.0.0.1:0', reload_interval: 1s, "+
			"cert_file: '{node_id}.pem', key_file: '{node_id}.key', ca_file: '{node_id}-ca.pem'}\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		var first agentUnderTest
		for _, id := range ids {
			install(id+".pem", "old/"+id+".pem")
			install(id+".key", "old/"+id+".key")
			install(id+"-ca.pem", "old/ca.pem")
			args := []string{"agent", "-config", file, "-log", "json", "-admin", anyPort, "-id", id}
			if id == "a" {
				first = awaitAgent(t, h.begin(t, args...))
			} else {
				h.begin(t, append(args, "-join", first.bound)...).await(t, "agent joined")
			}
		}
		t.Setenv(adminVariable, first.address)
		time.Sleep(90 * time.Second)
		const name = `"hearsay development CA test"`
		first.await(t, "certificate authority expires soon.*development CA")
		requireAll(t, h.requireFailure(t, exitNotConverged, "problems found", "doctor"), "a: its certificate authority "+name, "c: its certificate authority")
		if out := line("keys -all"); len(regexp.MustCompile(`(identifies|certifies) +2000-01-01T00:02:00Z +`+name).FindAllString(out, -1)) != 6 {
			t.Errorf("keys -all:\n%s", out)
		}
		requireAll(t, line("status"), "when its CA "+name+" expires")
		requireAll(t, line("status -metrics"), "hearsay_authority_expiry_timestamp_seconds{authority="+name)

		install("a-ca.pem", "old/ca.pem", "new/ca.pem")
		install("b-ca.pem", "new/ca.pem", "old/ca.pem", "new/ca.pem")
		time.Sleep(2 * time.Second)
		requireAll(t, h.requireFailure(t, exitNotConverged, "problems found", "doctor"), "c: the list of certificate authorities is [", "the same quic.ca_file")
		install("c-ca.pem", "old/ca.pem", "new/ca.pem")
		time.Sleep(2 * time.Second)
		for _, id := range ids {
			install(id+".pem", "new/"+id+".pem")
			install(id+".key", "new/"+id+".key")
		}
		time.Sleep(2 * time.Second)
		requireAll(t, line("doctor"), "nothing is wrong: examined all 3")
		if out := line("status -metrics"); strings.Count(out, "\nhearsay_certificate_expiry_timestamp_seconds{") != 1 {
			t.Errorf("want one end of the certificate:\n%s", out)
		}
		time.Sleep(time.Minute)
		h.requireFailure(t, exitFailure, "has expired at", "cert", "node", "-cluster", "test", "-dir", "old", "-id", "d")
	})
}
