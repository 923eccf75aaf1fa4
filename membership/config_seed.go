package membership

import (
	"crypto/rand"
	"encoding/binary"
)

// This file has the only input of the package that its driver does not give.

// drawSeed returns the default of Config.Seed. With the same seed in each process, a node that starts a cluster would repeat its
// generation, so other members would miss the restart. Its tokens could also be forged.
func drawSeed() [2]uint64 {
	var random [16]byte
	_, _ = rand.Read(random[:]) // it never returns an error
	return [2]uint64{binary.LittleEndian.Uint64(random[:]), binary.LittleEndian.Uint64(random[8:])}
}
