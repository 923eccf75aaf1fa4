package user_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	appv1 "github.com/hearsay-gossip/hearsay/internal/test/compat/testdata/42c61fe9/user/gen/app/v1"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Members send a hash of these names.
func TestNamesOfMethods(t *testing.T) {
	if run, inspect := appv1.WorkerRun.Name(), appv1.WorkerInspect.Name(); run != "app.v1.Worker/Run" || inspect != "app.v1.Worker/Inspect" {
		t.Errorf("the methods have the names %q and %q", run, inspect)
	}
}

func TestMembersCallGeneratedMethods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, err := memory.NewNetwork(memory.NetworkConfig{})
		must(t, err)
		go memory.Drive(t.Context(), network, time.Millisecond)
		start := func(id string, seeds ...string) *hearsay.Node {
			node, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: id, Cluster: "app", Seeds: seeds, Transport: memory.Config{Network: network}})
			must(t, err)
			t.Cleanup(func() { _ = node.Close() })
			return node
		}
		worker := start("worker")
		must(t, appv1.WorkerRun.Handle(worker, func(_ context.Context, job *appv1.Job) (*appv1.JobPart, error) {
			return &appv1.JobPart{Name: job.AString}, nil
		}))
		must(t, appv1.WorkerInspect.Handle(worker, func(context.Context, *wire.Empty) (*appv1.Queue, error) {
			return &appv1.Queue{IsOpen: true}, nil
		}))

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		caller := start("caller", worker.LocalAddr().String())
		must(t, caller.WaitMembers(ctx, 2, nil))
		if part, err := appv1.WorkerRun.Call(ctx, caller, "worker", &appv1.Job{AString: "job"}); err != nil || part.Name != "job" {
			t.Errorf("Run returns %v, %v", part, err)
		}
		if queue, err := appv1.WorkerInspect.Call(ctx, caller, "worker", &wire.Empty{}); err != nil || !queue.IsOpen {
			t.Errorf("Inspect returns %v, %v", queue, err)
		}
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
