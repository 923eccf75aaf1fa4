package nodefiles

import "testing"

const (
	RetryInterval    = retryInterval
	QuarantineSuffix = quarantineSuffix
)

var MkdirAll = &mkdirAll

func RequireOwner(t *testing.T, path, id string) {
	t.Helper()
	if kept, err := readState(path); err != nil || kept.NodeID != id {
		t.Fatalf("%s belongs to %q, %v; want %q", path, kept.NodeID, err, id)
	}
}
