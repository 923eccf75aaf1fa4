package errortext_test

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
)

func TestLinesHasFirstProblemsAndNumberOfOthers(t *testing.T) {
	var all []error
	for i := range 21 {
		all = append(all, fmt.Errorf("problem %d", i+1))
	}
	if lines := strings.Split(errortext.Join(all[:20]...).Error(), "\n"); len(lines) != 20 || lines[19] != "problem 20" {
		t.Errorf("20 problems: %q", lines)
	}
	all[20] = io.EOF
	err := errortext.Join(all...)
	if lines := strings.Split(err.Error(), "\n"); len(lines) != 21 || lines[19] != "problem 20" || lines[20] != "and 1 more" {
		t.Errorf("21 problems: %q", lines)
	}
	if !errors.Is(err, io.EOF) {
		t.Error("a problem without a line is lost")
	}
}

func TestLinesHasBeginningAndEndOfLongProblems(t *testing.T) {
	long := errortext.Join(errors.New("begin " + strings.Repeat("ä", 1<<20) + " end")).Error()
	if len(long) > 1010 || !strings.HasPrefix(long, "begin ä") || !strings.HasSuffix(long, "ä end") {
		t.Errorf("%d bytes: %q", len(long), long)
	}
}

func TestNoProblemIsNoError(t *testing.T) {
	if err := errortext.Join(nil, nil); err != nil {
		t.Error(err)
	}
}
