package scripts

import (
	"regexp"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// goOfAPreRelease stands in for the go command. It writes empty files, and names packages as nfpm does.
const goOfAPreRelease = `#!/usr/bin/env bash
case $* in
*tools/version*) echo v1.2.3-rc.1 ;;
"version -m"*) echo build GOARCH=amd64 ;;
build* | *cyclonedx*) touch "${@: -2:1}" ;;
*" man "*) touch "${@: -1}/hearsay.1" ;;
*nfpm*) touch "${@: -1}/hearsay_$(echo "${VERSION#v}" | tr - '~')_$ARCH.${@: -3:1}" ;;
esac
`

func TestFilesOfAPreRelease(t *testing.T) {
	testenv.Long(t)
	c := newCheckout(t)
	installed := regexp.MustCompile(`deploy/[\w/]+\.\w+`).FindAllString(manual.ReadFile(t, "docs/operate/systemd.md"), -1)
	for _, name := range append(installed, ".ci/release", ".ci/package", "deploy/package/nfpm.yaml", "LICENSE") {
		c.write(name, manual.ReadFile(t, name))
	}
	c.write("go", goOfAPreRelease)
	c.write(".ci/licenses", "#!/bin/sh\n")
	c.write(".ci/sim-page", "#!/bin/sh\nmkdir dist/simulator\n")
	c.expect(`git init -q && git add -A && git commit -qm release && GO=$PWD/go .ci/release`, 0, "")

	// GitHub would rename a file with other characters.
	c.expect("ls dist", 0, `^[\w.\n-]+$`)
	c.expect("cd dist && sha256sum --check checksums.txt", 0, `hearsay_1\.2\.3\.rc\.1_amd64\.deb: OK`)
	for _, name := range installed {
		c.expect("tar tf dist/hearsay_v1.2.3-rc.1_linux_arm64.tar.gz", 0, "_arm64/"+name)
	}
}
