package scripts

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestCompareSelectsByName(t *testing.T) {
	testenv.Long(t)
	c := newCheckout(t)
	c.expect("NAME=host FLAGS=-x make -n compare", 0, `test ./codec .* -bars -v *\n`)
	c.expect("make -n compare NAME='serf detector' SIZES=4 FLAGS='-a b'", 0, `./compare -n 4 +-a b\n.*./faults +-a b\n`)
	c.expect("make -n compare-detector DETECTORFLAGS=-h", 0, `./faults -h`)
	c.expect("make compare NAME=list", 0, "NAME=codecs .*NAME=networks ")
	c.expect("make compare NAME='serf surf'", 2, "^  make compare NAME=codecs .*no comparison surf")
}
