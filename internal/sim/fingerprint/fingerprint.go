// Package fingerprint hashes what happens in a simulation, so that internal/tools/samesim can compare two commits.
// It does nothing unless that tool runs the test.
package fingerprint

import (
	"encoding/binary"
	"fmt"
	"hash/crc64"
	"os"
)

// Variable is the environment variable that turns fingerprints on.
const Variable = "TEST_FINGERPRINTS"

// Prefix precedes each fingerprint in the standard error of a test.
const Prefix = "fingerprint: "

var isOn = os.Getenv(Variable) != ""

// IsOn reports whether fingerprints are wanted. If not, a caller need not prepare data for [Hash.Add].
func IsOn() bool { return isOn }

// Hash is the fingerprint of one simulation so far. The zero value is ready for use.
type Hash struct{ sum, printed uint64 }

// Add adds a message or an event, with its virtual time.
func (h *Hash) Add(now int64, data []byte) {
	if !isOn {
		return
	}
	table := crc64.MakeTable(crc64.ECMA)
	h.sum = crc64.Update(h.sum, table, binary.LittleEndian.AppendUint64(nil, uint64(now)))
	h.sum = crc64.Update(h.sum, table, data)
}

// Print prints the fingerprint if it has changed. A simulation has no marked end, so it prints at each pause.
func (h *Hash) Print() {
	if h.sum == h.printed {
		return
	}
	h.printed = h.sum
	fmt.Fprintf(os.Stderr, "%s%016x\n", Prefix, h.sum)
}
