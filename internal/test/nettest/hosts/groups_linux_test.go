package hosts

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The agent has the group of its socket from SupplementaryGroups=, which its user lacks in a shell.
func TestChecksKnowTheGroupsOfTheUnit(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h := newLab(t, 1, lan4).hosts[0]
	needCommand(t, "runuser", "util-linux")
	for _, folder := range []string{"etc/hearsay", "etc/pam.d", "run/systemd/system", "run/bin", "tmp"} {
		if err := os.MkdirAll(filepath.Join(h.dir, folder), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	h.write("etc/hearsay/node.yaml", "agent: {admin_group: app}", 0o644)
	h.addUser("hearsay", "etc/hearsay/node.yaml", "run/hearsay")
	h.write("etc/group", "hearsay:x:1000:\napp:x:4242:\nother:x:4243:\n", 0o644)
	h.write("etc/pam.d/runuser", "auth sufficient pam_rootok.so\nsession required pam_permit.so\n", 0o644)
	a := h.start(shell("exec setpriv --reuid=1000 --regid=1000 --groups=4242 hearsay agent -config /etc/hearsay")...)
	a.await("that it has joined", a.hasJoined)
	const check = asService + "hearsay agent -config /etc/hearsay -check -strict"
	h.wantOutput(check, true, "is valid")
	h.wantOutput(check+" -this-host", true, "is valid")
	h.wantOutput(check+" -admin-group other", false, "not in the group")
	a.leave()

	// The script of the package asks systemd for the groups.
	h.write("run/bin/systemctl", `#!/bin/sh
case $1 in show) printf '\n%s\n' "$GROUPS_OF_UNIT" ;; restart) echo restarted ;; esac`, 0o755)
	script := documented(t, "deploy/package/after-install", "(?s)(.*)")
	h.write("run/bin/after-install", replaceOnce(t, script, "/usr/bin/", "/usr/local/bin/"), 0o755)
	for groups, want := range map[string]string{"other app": "restarted", "4242": "restarted", "": "keeps running"} {
		h.wantOutput("PATH=/run/bin:$PATH GROUPS_OF_UNIT='"+groups+"' after-install", true, want)
	}
}
