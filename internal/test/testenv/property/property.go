package property

import (
	"flag"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// Check is rapid.Check with a fixed seed. The flag -rapid.seed, which a failed test prints, has
// priority.
func Check(t *testing.T, holds func(*rapid.T)) {
	t.Helper()
	if err := setSeed(); err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, holds)
}

var setSeed = sync.OnceValue(func() error {
	seed := flag.Lookup("rapid.seed").Value
	if seed.String() != "0" {
		return nil
	}
	// rapid counts up from its seed, so near shifts must give distant seeds. 0 would mean "random".
	return seed.Set(strconv.FormatUint(rand.NewPCG(testenv.Seed(0), 0).Uint64()|1, 10))
})
