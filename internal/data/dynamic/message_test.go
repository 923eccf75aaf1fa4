package dynamic_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
	"github.com/hearsay-gossip/hearsay/internal/test/testproto"
)

func TestCheckDoesNotCountEachCaseOfAOneof(t *testing.T) {
	var cases string
	for number := 2; number < 100; number++ {
		cases += fmt.Sprintf("string case%d = %d;", number, number)
	}
	wide := dynamic.ParseType(testproto.Control(t, "repeated Control all = 1; oneof kind {"+cases+"}"))
	if err := wide.Check(bytes.Repeat([]byte{0x0a, 0}, 30_000)); err != nil {
		t.Error(err)
	}
}
