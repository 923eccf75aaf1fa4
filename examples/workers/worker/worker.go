// Package worker tells a cluster what this member can do and is doing, and prints the same of all members.
package worker

import (
	"context"
	"fmt"
	"io"

	"github.com/hearsay-gossip/hearsay"
	pb "github.com/hearsay-gossip/hearsay/examples/workers/gen"
)

// Start publishes the capacity of a real or simulated node, and prints each change of any member until the node ends.
func Start(node hearsay.AnyNode, capacity uint64, out io.Writer) (*pb.WorkerReplica, error) {
	workers, err := hearsay.Attach(node, pb.NewWorkerReplica())
	if err != nil {
		return nil, err
	}
	node.Go(func() {
		for change := range workers.Changes(context.Background()) {
			fmt.Fprintln(out, change.Member, describe(change))
		}
	})
	return workers, workers.SetCapacity(capacity) // returns at once; gossip carries the delta to the others
}

// describe puts a change into words. Its Value has only the field, or the map entry, that has changed.
func describe(change pb.WorkerChange) string {
	if change.Field == pb.WorkerFieldCapacity {
		return fmt.Sprint("has capacity ", change.Value.Capacity)
	}
	for job, status := range change.Value.Jobs {
		if change.Deleted {
			return "has finished " + job
		}
		return "is " + status + " " + job
	}
	return fmt.Sprint("has changed ", change.Field, ": ", change.Value)
}
