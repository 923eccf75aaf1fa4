package scripts

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestCompareSelectsByName(t *testing.T) {
	testenv.Long(t)
	c := newCheckout(t)
	c.expect("NAME=host FLAGS=-x make compare GO=echo", 0, `run ./codec\n`)
	c.expect("make compare GO=echo NAME='serf detector' SIZES=4 FLAGS='-a b'", 0, `./compare -n 4 -a b\n.*./faults -a b\n`)
	c.expect("make compare NAME=list", 0, "^codecs .*\nfairness ")
	c.expect("make compare GO=echo NAME='serf surf'", 2, "^codecs .*unknown name surf")
	c.expect("make checker", 2, "^membership .*a name is missing")
}

func TestMenuStopsAtTheFirstFailedCommand(t *testing.T) {
	testenv.Long(t)
	c := newCheckout(t)
	c.write("go", "#!/bin/sh\n[ $1 = env ] || { echo $1 $2; exit 1; }\n")
	c.expect("GO=./go .ci/step tidy vet", 1, "^mod tidy\n$")
	c.expect("GO=./go .ci/checker quorum topic", 1, "^test -vet=off\n$")
}

func TestCheckerHasTwoSizesAndMustRunATest(t *testing.T) {
	testenv.Long(t)
	c := newCheckout(t)
	c.expect("make disk-checker GO=echo", 0, "-transports=udp,quic,tcp .*-check-time=5m ")
	c.expect("make checker NAME=disk ROUND=1 TEST_SEED_SHIFT=5 GO=echo", 0, "-transports=quic .*-check-time=1m ")
	c.write("go", "#!/bin/sh\necho 'ok topic [no tests to run]'\n")
	c.expect("GO=./go .ci/checker topic", 1, "no tests to run")
}

// Each other set of flags would compile the standard library again.
func TestMakeAndScriptsShareTheirBuildFlags(t *testing.T) {
	testenv.Long(t)
	c := newCheckout(t)
	c.write("go", "#!/bin/sh\n[ $1 = env ] || echo $GOFLAGS \"$@\"\n")
	const flags = "-trimpath -gcflags=all=-dwarf=false"
	c.expect("make -s test GO=./go GCFLAGS=", 0, "^test -vet=off "+flags+" ./...\n$")
	c.expect("make -s generate GO=./go", 0, "^"+flags+" generate ./...\n$")
	c.expect("GO=./go .ci/step vet", 0, "^"+flags+" -buildvcs=false vet ./...\n$")
}

func TestOnlyFreshSeedsShuffle(t *testing.T) {
	testenv.Long(t)
	c := newCheckout(t)
	for _, command := range []string{"make test GO=echo", "GO=echo .ci/step test-386"} {
		c.expect("TEST_SEED_SHIFT=5 "+command, 0, "-shuffle=on")
		c.expect("TEST_SEED_SHIFT=0 "+command+" | grep -e -shuffle -e -count", 1, "")
	}
}
