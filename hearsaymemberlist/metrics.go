package hearsaymemberlist

import (
	"slices"

	armon "github.com/armon/go-metrics"
	hashicorp "github.com/hashicorp/go-metrics"
)

// receivedBytesCounter returns a function that adds to the metric of memberlist's own transport. memberlist reports to one
// of two modules, depending on its version and on build tags. The type of its labels shows which.
func receivedBytesCounter[Label armon.Label | hashicorp.Label](labels []Label) func(size int) {
	labels = slices.Clip(labels) // both modules append to it
	key := []string{"memberlist", "udp", "received"}
	if labels, ok := any(labels).([]armon.Label); ok {
		return func(size int) { armon.IncrCounterWithLabels(key, float32(size), labels) }
	}
	current := any(labels).([]hashicorp.Label)
	return func(size int) { hashicorp.IncrCounterWithLabels(key, float32(size), current) }
}
