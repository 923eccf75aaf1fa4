package wiretest

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/wire"
)

// mutant is a generated message with a defect.
type mutant struct{ hearsayv1.NodeRecord }

// defect is the defect that all mutants have now. If it is empty, they are
// correct.
var defect string

func (m *mutant) Size() int {
	if defect == "Size is wrong" && m.Verdict != 0 {
		return m.NodeRecord.Size() + 1
	}
	return m.NodeRecord.Size()
}

func (m *mutant) AppendTo(b []byte) []byte {
	switch defect {
	case "AppendTo omits a field":
		c := m.NodeRecord.Clone()
		c.StateVersion = 0
		return c.AppendTo(b)
	case "AppendTo overwrites the buffer":
		return m.NodeRecord.AppendTo(b[:0])
	case "AppendTo allocates":
		return append(b, m.NodeRecord.AppendTo(nil)...)
	}
	return m.NodeRecord.AppendTo(b)
}

func (m *mutant) Unmarshal(b []byte) error { return m.UnmarshalLimits(b, wire.Limits{}) }

func (m *mutant) UnmarshalLimits(b []byte, limits wire.Limits) error {
	old, owner := m.Version, m.Owner
	err := m.NodeRecord.UnmarshalLimits(b, limits)
	switch {
	case defect == "Unmarshal accepts truncated input" && errors.Is(err, wire.ErrTruncated):
		return nil
	case defect == "Unmarshal sets a field after an error" && err != nil:
		m.Version = 1
	case defect == "Unmarshal keeps the old value" && err == nil && m.Version == 0:
		m.Version = old
	case defect == "Unmarshal overwrites an earlier result":
		m.Owner = append(owner[:0], m.Owner...)
	case defect == "Unmarshal drops unknown fields" && err == nil:
		c := m.NodeRecord
		m.NodeRecord = hearsayv1.NodeRecord{
			ID: c.ID, Generation: c.Generation, Incarnation: c.Incarnation, Verdict: c.Verdict,
			Version: c.Version, Owner: c.Owner, StateVersion: c.StateVersion,
		}
	case defect == "Unmarshal retains its input" && err == nil && len(m.Owner) > 0:
		m.Owner = b[len(b)-1:]
	case defect == "Unmarshal has no limits" && errors.Is(err, wire.ErrLimit):
		return m.NodeRecord.UnmarshalLimits(b, wire.Unlimited)
	case defect == "Unmarshal writes to its input" && len(b) > 0:
		b[0] ^= 1
	case defect == "Unmarshal rejects valid input" && m.Incarnation != 0:
		return wire.ErrLimit
	}
	return err
}

func (m *mutant) Equal(o *mutant) bool {
	if o == nil {
		return m.NodeRecord.Equal(nil)
	}
	if defect == "Equal ignores a field" {
		c := o.NodeRecord.Clone()
		c.Owner = m.Owner
		return m.NodeRecord.Equal(c)
	}
	return m.NodeRecord.Equal(&o.NodeRecord)
}

func (m *mutant) Clone() *mutant {
	if defect == "Clone is shallow" {
		c := *m
		return &c
	}
	return &mutant{*m.NodeRecord.Clone()}
}

func (m *mutant) CopyFrom(o *mutant) {
	if defect == "CopyFrom omits a field" {
		c := o.NodeRecord.Clone()
		c.Owner = nil
		m.NodeRecord.CopyFrom(c)
		return
	}
	m.NodeRecord.CopyFrom(&o.NodeRecord)
}

func (m *mutant) Reset() {
	if defect != "Reset does nothing" {
		m.NodeRecord.Reset()
	}
}

// recorder is a testing.TB that only records whether the test failed.
type recorder struct {
	testing.TB
	failed bool
}

func (r *recorder) Helper()             {}
func (r *recorder) Logf(string, ...any) {}
func (r *recorder) Error(...any)        { r.failed = true }
func (r *recorder) Errorf(string, ...any) {
	r.failed = true
}
func (r *recorder) Fatalf(string, ...any) {
	r.failed = true
	runtime.Goexit()
}

// fails reports whether a test of the suite fails for mutants.
func fails(t *testing.T) bool {
	s := &suite[mutant, *mutant]{d: Descriptor[mutant, *mutant](t)}
	failed := false
	for _, test := range []func(testing.TB){
		s.roundTrip, s.merge, s.truncated, s.corrupted, s.copies, s.earlierResults, s.limits, s.allocations,
	} {
		r := &recorder{TB: t}
		done := make(chan struct{})
		go func() {
			defer close(done)
			test(r)
		}()
		<-done
		failed = failed || r.failed
	}
	return failed
}

func TestSuiteFindsDefects(t *testing.T) {
	defer func() { defect = "" }()
	seed := testenv.Seed(0)
	t.Setenv(seedVariable, fmt.Sprint(seed))
	defects := `
		Size is wrong
		AppendTo omits a field
		AppendTo overwrites the buffer
		AppendTo allocates
		Unmarshal accepts truncated input
		Unmarshal sets a field after an error
		Unmarshal keeps the old value
		Unmarshal overwrites an earlier result
		Unmarshal drops unknown fields
		Unmarshal retains its input
		Unmarshal has no limits
		Unmarshal writes to its input
		Unmarshal rejects valid input
		Equal ignores a field
		Clone is shallow
		CopyFrom omits a field
		Reset does nothing`
	for line := range strings.Lines(strings.TrimSpace(defects)) {
		defect = strings.TrimSpace(line)
		t.Run(defect, func(t *testing.T) {
			if !fails(t) {
				t.Errorf("no test fails with the seed %d", seed)
			}
		})
	}
	defect = ""
	if fails(t) {
		t.Errorf("a test fails without a defect, with the seed %d", seed)
	}
}
