package app

import (
	"context"
	"fmt"
	"io"

	"github.com/hearsay-gossip/hearsay/app/internal/member"
)

// Backup writes all maps of the cluster and its cluster state, as they were at one instant. Call it on any one member, such as in a
// [App.Job]. To restore it, start each member of a new cluster with -restore FILE.
//
// The cluster keeps serving. Its writes wait for a few round trips at the end, and never for longer than a second. Backup needs memory for
// each key, but not for the values, and no disk space. It leaves out locks, the records of jobs, the services and labels of
// members, and sharded services with stores of their own.
//
// It fails if a shard is unavailable for 20 s, or a member runs release 0.6. A restore then refuses the output.
func (a *App) Backup(ctx context.Context, w io.Writer) error {
	if err := member.Of(a).Backup(ctx, w); err != nil {
		return fmt.Errorf("app: backup: %w", err)
	}
	return nil
}
