package member

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/data/backupfile"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/operate/typedmaps"
)

// This file restores a backup before the service opens. The progress is the value of a lock of the quorum: empty, then the ID of the
// backup with that of the member that writes it, and at last "done".
//
// Only that member goes on after a failure, also in its next process. Another one could not tell whether the first has stopped writing.
// Its late writes would then undo those of clients, and its counters would be added twice.

const (
	restoreLock = "hearsay/restore"
	restoreDone = "done"
	// findingRestore lasts until the restore is done.
	findingRestore = "restore_unfinished"
	// restorePause is the time between two looks at the progress, and stepTimeout limits one.
	restorePause = time.Second
	stepTimeout  = 10 * time.Second
	// strayTime is how long the writes of a failed attempt can still be under way.
	strayTime = 30 * time.Second
)

// Backup is App.Backup.
func (m *Member) Backup(ctx context.Context, w io.Writer) error {
	if err := m.WaitUsable(ctx); err != nil {
		return err
	}
	return typedmaps.NewService(m.node).Backup(ctx, w, typedmaps.BackupRequest{}, m.gatherer())
}

// gatherer returns nil without cluster state.
func (m *Member) gatherer() fieldstore.Gatherer {
	if m.state == nil {
		return nil
	}
	return private.Of(m.state)
}

// restore is the part of one process in a restore.
type restore struct {
	*Member
	maps *typedmaps.Service
	open func() (io.ReadCloser, error)
	// awaited says why the restore is not done.
	awaited atomic.Pointer[string]
	// hasSeenUnfinished is false while this process has not seen the time before the end of the restore.
	hasSeenUnfinished bool
}

// refusal is an error after which another attempt would fail too.
type refusal struct{ error }

// AwaitRestore makes the member unusable until the cluster has restored a backup. The member takes part in that if it can open the file.
// Call it before the start function, on a member with a quorum. refuse gets the error if the backup cannot be restored.
func (m *Member) AwaitRestore(open func() (io.ReadCloser, error), refuse func(error)) error {
	r := &restore{Member: m, maps: typedmaps.NewService(m.node), open: open}
	r.await("it has not begun")
	m.restored = make(chan struct{})
	removePart := nodeapi.Of(m.node).Host.AddPart(func() nodeapi.Need {
		return nodeapi.Need{Text: "waiting for the restore: " + *r.awaited.Load(), IsEssential: true}
	})
	m.node.Go(func() {
		if err := r.run(); err == nil {
			close(m.restored)
			removePart()
			m.node.Report(findingRestore, hearsay.Report{})
		} else if m.node.Err() == nil {
			refuse(err)
		}
	})
	return m.node.HandleCalls(hearsay.Signature{Name: mapcalls.Restore}, func(context.Context, []byte) ([]byte, error) {
		if nodecore.Receives(m.restored) {
			return []byte(mapcalls.RestoreDone), nil
		}
		return nil, nil
	})
}

// await shows why the restore is not done, and reports whether that is news.
func (r *restore) await(cause string) (isNew bool) {
	r.node.Report(findingRestore, hearsay.Report{Findings: []hearsay.Finding{{
		Kind: findingRestore, Subject: diagnosis.Subject{Type: diagnosis.OfCluster},
		Problem: fmt.Sprintf("the service is closed until its restore has finished: %.400s", cause),
		Remedy:  "unless a member is writing the keys, remove that cause, and keep -restore on all members",
	}}})
	before := r.awaited.Swap(&cause)
	return before == nil || *before != cause
}

// run makes attempts until the restore is done or refused, or the node has ended.
func (r *restore) run() error {
	ctx := context.Background()
	err := r.waitStarted(ctx)
	for err == nil {
		problem := r.attempt(ctx)
		if refused, isRefused := errors.AsType[refusal](problem); isRefused {
			return refused.error
		} else if problem == nil {
			return nil
		}
		if r.await(problem.Error()) {
			r.node.Logger().Warn("waiting for the restore", "cause", problem, "finding", findingRestore)
		}
		r.sleep(restorePause)
		err = r.node.Err()
	}
	return err
}

func (r *restore) sleep(d time.Duration) {
	ctx, cancel := r.node.WithTimeout(context.Background(), d)
	defer cancel()
	_ = r.node.WaitSignal(ctx, nil) // the caller looks at the node
}

// changeProgress reads the progress, and replaces it with the result of a function unless that is equal. It returns the new progress.
func (r *restore) changeProgress(ctx context.Context, change func(string) string) (progress string, _ error) {
	ctx, cancel := r.node.WithTimeout(ctx, stepTimeout)
	defer cancel()
	group := nodeapi.Quorum(nodeapi.Of(r.node).Host)
	err := group.Hold(ctx, restoreLock, locks.Options{}, func(tenure locks.Tenure, _ uint64) error {
		value, err := tenure.Read(tenure)
		if err != nil {
			return err
		}
		progress = change(string(value))
		if progress == string(value) {
			return nil
		}
		return tenure.Write(tenure, []byte(progress))
	})
	if err != nil {
		return "", fmt.Errorf("the quorum does not work yet: %w", err)
	}
	return progress, nil
}

func unchanged(progress string) string { return progress }

// attempt returns nil if the restore is done, and otherwise why not.
func (r *restore) attempt(ctx context.Context) error {
	progress, err := r.changeProgress(ctx, unchanged)
	begunID, writer, hasBegun := strings.Cut(progress, " ")
	r.hasSeenUnfinished = r.hasSeenUnfinished || err == nil && progress != restoreDone
	switch {
	case err != nil:
		return err
	case progress == restoreDone:
		if !r.hasSeenUnfinished {
			r.node.Logger().Warn("the cluster has been restored before, so -restore has no effect")
		}
		return nil
	case hasBegun && writer != r.node.ID():
		return fmt.Errorf("%s is restoring the backup; if that member is gone for good, begin again with empty data directories", writer)
	}
	checked, err := r.check(ctx)
	switch {
	case err != nil:
		return err
	case hasBegun && begunID != checked.ID:
		return refusal{errors.New("the restore has begun with another backup: give that one, or begin again with empty data directories")}
	case hasBegun:
		r.await("this member is about to repeat it")
		r.sleep(strayTime)
	default:
		if err := r.begin(ctx, checked); err != nil {
			return err
		}
	}
	r.await("this member is writing the keys")
	r.node.Logger().Info("restoring the backup", "time", checked.Time, "maps", len(checked.Maps))
	if err := r.write(ctx, checked); err != nil {
		return err
	}
	if _, err := r.changeProgress(ctx, func(string) string { return restoreDone }); err != nil {
		return err
	}
	r.node.Logger().Info("backup restored")
	return nil
}

// withFile passes the backup to a function. A file that another member has is no mistake.
func (r *restore) withFile(use func(io.Reader) error) error {
	file, err := r.open()
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("this member lacks the file, and no other has begun: %w", err)
	} else if err != nil {
		return refusal{err}
	}
	defer file.Close()
	return use(file)
}

// check reads the whole file.
func (r *restore) check(ctx context.Context) (checked *backupfile.Checked, err error) {
	err = r.withFile(func(file io.Reader) (err error) {
		checked, err = r.maps.CheckBackup(ctx, file)
		return err
	})
	switch {
	case errors.Is(err, typedmaps.ErrBadRequest) || errors.Is(err, typedmaps.ErrUnknownMap):
		return nil, refusal{err}
	case err != nil || !checked.HasState:
		return checked, err
	case r.state == nil:
		return nil, refusal{errors.New("the backup has cluster state, and this member has none: set agent.kv to true")}
	}
	err = r.importState(ctx, clusterstate.ImportOptions{DryRun: true})
	if errors.Is(err, clusterstate.ErrFull) {
		return nil, refusal{err}
	}
	return checked, err
}

// begin records that this member writes the backup, unless the cluster has data or another member was first.
func (r *restore) begin(ctx context.Context, checked *backupfile.Checked) error {
	obstacle := r.findObstacle(ctx)
	own := checked.ID + " " + r.node.ID()
	progress, err := r.changeProgress(ctx, func(progress string) string {
		if progress == "" && obstacle == nil {
			return own
		}
		return progress
	})
	switch {
	case err != nil || progress == own:
		return err
	case progress != "": // the data is from that restore
		return errors.New("another member has begun it")
	}
	return obstacle
}

// findObstacle returns why the restore must not begin, or nil.
func (r *restore) findObstacle(ctx context.Context) error {
	const hasData = "the cluster has data in %s, which a restore never overwrites: remove -restore, or give all members empty data directories"
	members, filled, err := r.maps.Survey(ctx)
	if err != nil {
		return err
	} else if filled != nil {
		return refusal{fmt.Errorf(hasData, fmt.Sprintf("the map %q", *filled))}
	}
	if r.state != nil {
		if _, err := r.gatherer().Gather(ctx); err != nil {
			return err
		}
		for range r.state.Export() {
			return refusal{fmt.Errorf(hasData, "its cluster state")}
		}
	}
	if len(members) == 0 {
		return nil
	}
	asking, cancel := r.node.WithTimeout(ctx, stepTimeout)
	defer cancel()
	answers, err := r.node.Call(asking, mapcalls.Restore, nil, members...)
	for _, a := range answers {
		if errors.Is(a.Err, hearsay.ErrNoHandler) {
			return fmt.Errorf("%s would serve a part of the data: restart it with -restore", a.Member)
		}
	}
	return err
}

func (r *restore) write(ctx context.Context, checked *backupfile.Checked) error {
	err := r.withFile(func(file io.Reader) error { return r.maps.Restore(ctx, checked, file) })
	if err != nil || !checked.HasState {
		return err
	}
	// An import corrects a counter only by what this member has of an earlier one.
	if _, err := r.gatherer().Gather(ctx); err != nil {
		return err
	}
	return r.importState(ctx, clusterstate.ImportOptions{Wait: clusterstate.All})
}

func (r *restore) importState(ctx context.Context, options clusterstate.ImportOptions) error {
	return r.withFile(func(file io.Reader) error {
		_, err := r.state.Import(ctx, file, options)
		return err
	})
}
