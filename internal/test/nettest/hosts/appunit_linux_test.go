package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// buildService builds a service of package app, once for all tests. It follows buildAgent.
var buildService = sync.OnceValue(func() error { return build("./testdata/service") })

// serviceConfig is the configuration of the guide, for a cluster of one at a port that is not the default.
func serviceConfig(t *testing.T) string {
	t.Helper()
	text := documented(t, "docs/guides/app.md", "(?s)```yaml\nseeds: .*?\n(.*?)```")
	return "listen: ':7950'\n" + replaceOnce(t, text, "expect: 3", "expect: 1")
}

// newServiceHost returns a host with the program, the key and the configuration of a service, whose user has the ID 1000.
func newServiceHost(t *testing.T) *host {
	t.Helper()
	h := newLab(t, 1, lan4).hosts[0]
	if err := buildService(); err != nil {
		t.Fatal(err)
	}
	for _, folder := range []string{"etc/shortener", "tmp"} {
		if err := os.Mkdir(filepath.Join(h.dir, folder), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	h.must("chmod", "1777", filepath.Join(h.dir, "tmp"))
	h.write("etc/shortener/node.yaml", serviceConfig(t), 0o644)
	h.run("hearsay keygen -file etc/shortener/keys")
	h.addUser("shortener", "etc/shortener/keys", "var/lib/shortener")
	return h
}

// asService is the start of a command of the service's user.
const asService = "setpriv --reuid=1000 --regid=1000 --clear-groups env -u TMPDIR "

// shell returns the arguments for a script that has the host's own /tmp.
func shell(script string) []string {
	return []string{"sh", "-ec", "mount --bind tmp /tmp; cd /; unset TMPDIR\n" + script}
}

// wantOutput runs a script, which must print a text, and succeed or fail as told.
func (h *host) wantOutput(script string, succeeds bool, text string) string {
	h.lab.t.Helper()
	output, err := h.command(shell(script)...).CombinedOutput()
	if (err == nil) != succeeds || !strings.Contains(string(output), text) {
		h.lab.t.Fatalf("%s: %v, want %q in:\n%s", script, err, text, output)
	}
	return string(output)
}

// This imitates the lines of deploy/app.service that decide where the socket is. TestPackageOfAService has the real systemd.
func TestCommandsReachAServiceUnderItsUnit(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h := newServiceHost(t)
	setting := func(name string) string { return documented(t, "deploy/app.service", `\n`+name+`=(.*)`) }
	if setting("PrivateTmp") != "yes" || setting("ProtectSystem") != "strict" {
		t.Fatal("the unit has other restrictions: adapt this test")
	}
	command := replaceOnce(t, setting("ExecStart"), "bin/shortener", "bin/service")
	a := h.start("sh", "-ec", fmt.Sprintf(`install -d -o 1000 /run/%s /var/lib/%s
for folder in /run/%[1]s /var/lib/%[2]s; do mount -n --bind $folder $folder; done
for folder in / /etc /run /var/lib; do mount -n -o remount,bind,ro $folder; done
mount -n -t tmpfs private /tmp; cd /
exec %[3]s %s %s`, setting("RuntimeDirectory"), setting("StateDirectory"), asService, setting("Environment"), command))
	testenv.Eventually(t, "the start", func() bool { return a.logged("member started") > 0 })
	h.wantOutput("hearsay wait -ready -timeout 1m; hearsay map list", true, "notes")
	h.wantOutput(asService+"hearsay status", true, h.name)

	// Only the check of the service's own user is one before a restart.
	const changed = " -check -strict -metrics 192.0.2.1:9746"
	h.wantOutput(asService+command+" -check -strict", true, "is valid")
	h.wantOutput(asService+command+changed, false, "-metrics")
	h.wantOutput(command+" -check -metrics 192.0.2.1:9746", true, "is valid")
	h.wantOutput("hearsay leave", true, "")
}

func TestServiceWithItsSocketInTmp(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h := newServiceHost(t)
	const service = "service -config /etc/shortener"
	const withReadOnlyTmp, remedy = "mount -n -o remount,bind,ro /tmp; " + asService + service, " -admin unix://DIRECTORY/admin.sock"
	refusal := h.wantOutput(withReadOnlyTmp, false, remedy)
	if strings.Contains(refusal, "tcp://") {
		t.Errorf("the remedy is a port, which all users reach: %s", refusal)
	}
	address := strings.Replace(remedy, "DIRECTORY", "/var/lib/shortener", 1)
	h.wantOutput(withReadOnlyTmp+address+" & hearsay wait -timeout 1m"+address+"; hearsay leave"+address+"; wait $!", true, "member started")

	a := h.start(shell("exec " + asService + "SYSTEMD_EXEC_PID=$$ " + service)...)
	testenv.Eventually(t, "the start", func() bool { return a.logged("member started") > 0 })
	if a.logged("RuntimeDirectory=hearsay") == 0 {
		t.Errorf("the service does not warn about its unit:\n%s", a.lastLines())
	}
	advice := h.wantOutput("hearsay status", false, "try -admin unix:///tmp/hearsay-1000/")
	if strings.Contains(advice, "sudo") {
		t.Errorf("root is told to use sudo: %s", advice)
	}
	h.wantOutput("hearsay leave "+regexp.MustCompile(`-admin unix:///tmp/\S+`).FindString(advice), true, "")
}
