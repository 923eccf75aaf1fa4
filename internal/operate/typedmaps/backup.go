package typedmaps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/data/backupfile"
	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	"github.com/hearsay-gossip/hearsay/internal/node/mapfeed"
)

// Omitted is what no backup has.
const Omitted = "locks, the records of jobs, the services and labels of members, and sharded services with stores of their own"

// surveyPatience is how long a backup waits for members that do not say which maps they run. It outlasts the detection of a crash.
const surveyPatience = 20 * time.Second

// BackupRequest asks for a backup.
type BackupRequest struct {
	// Map, unless it is nil, names the only map. The backup then has no cluster state.
	Map *string `json:"map,omitempty"`
	// Member is that of Target.
	Member string `json:"member,omitempty"`
}

// Backup writes all maps and the cluster state as they were at one instant. state is nil on a node without cluster state. It writes
// nothing before it has found the maps.
func (s *Service) Backup(ctx context.Context, w io.Writer, request BackupRequest, state fieldstore.Gatherer) (err error) {
	if s.isRestoring(ctx) {
		return errors.New("the cluster has not finished its restore, so data would be missing: run hearsay doctor")
	}
	var names []string
	var gather mapfeed.State
	omits := ""
	if request.Map != nil {
		names = []string{*request.Map}
	} else {
		omits = Omitted
		names, gather, err = s.wholeCluster(ctx, state)
	}
	if err != nil {
		return err
	}
	var sources []mapfeed.Source
	for _, name := range names {
		m, err := s.relayed(ctx, Target{name, request.Member})
		if err != nil {
			return err
		}
		schema := m.codec.Load().description()
		sources = append(sources, mapfeed.Source{Map: backupfile.Map{Name: name, Type: schema.Type, Schema: schema.Set}, Leaseholders: m})
	}
	_, err = mapfeed.Backup(ctx, s.node, w, sources, gather, omits)
	return err
}

// isRestoring reports whether a member waits for a restore, and none has seen its end.
func (s *Service) isRestoring(ctx context.Context) (isAwaited bool) {
	asking, cancel := s.node.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers, _ := s.node.CallAll(asking, mapcalls.Restore, nil) // the catalog fails for silent members
	for _, a := range answers {
		if a.Err == nil && string(a.Response) == mapcalls.RestoreDone {
			return false
		}
		isAwaited = isAwaited || a.Err == nil
	}
	return isAwaited
}

// wholeCluster returns all that a backup must have.
func (s *Service) wholeCluster(ctx context.Context, state fieldstore.Gatherer) (names []string, _ mapfeed.State, _ error) {
	catalog, err := s.completeCatalog(ctx)
	if err != nil {
		return nil, nil, err
	}
	names = catalog.names()
	if state != nil {
		return names, state.Gather, nil
	}
	asking, cancel := s.node.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers, _ := s.node.CallAll(asking, fieldstore.ProbeMethod, nil) // each answer has its error
	if i := slices.IndexFunc(answers, func(a hearsay.Answer[[]byte]) bool { return !errors.Is(a.Err, hearsay.ErrNoHandler) }); i >= 0 {
		return nil, nil, fmt.Errorf("this node has no cluster state, but %q may have: take the backup there, or on an agent with -kv", answers[i].Member)
	} else if len(names) == 0 {
		return nil, nil, errors.New("no member has a map or cluster state: start the service, or take the backup in its cluster")
	}
	return names, nil, nil
}

// completeCatalog is Catalog with the answers of all members.
func (s *Service) completeCatalog(ctx context.Context) (Catalog, error) {
	for began := s.node.Now(); ; {
		catalog, err := s.Catalog(ctx, struct{}{})
		switch {
		case err != nil:
			return catalog, err
		case s.node.View().Freshness != hearsay.FreshnessCurrent:
			err = errors.New("this node is out of touch with its cluster, so it may not know all maps: run hearsay doctor; " +
				"docs/operate/backup.md#take-a-backup says how to save only its cluster state")
		case len(catalog.Silent) > 0:
			err = fmt.Errorf("%q does not say which maps it runs: run hearsay doctor", catalog.Silent[0])
		}
		if err == nil || s.node.Now().Sub(began).Abs() > surveyPatience {
			return catalog, err
		}
		pause, cancel := s.node.WithTimeout(ctx, askTimeout/4)
		_ = s.node.WaitSignal(pause, nil) // Catalog looks at ctx
		cancel()
	}
}

func (c Catalog) names() (names []string) {
	for _, info := range c.Maps {
		names = append(names, info.Name)
	}
	return slices.Compact(names)
}
