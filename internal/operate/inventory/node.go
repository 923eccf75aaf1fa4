package inventory

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/node/reportcalls"
	"github.com/hearsay-gossip/hearsay/internal/operate/typedmaps"
)

// Node is the node through which a cluster is asked. It is safe for concurrent use.
type Node interface {
	// Diagnose is that of hearsay.Node.
	Diagnose(ctx context.Context) (hearsay.Diagnosis, error)
	// StateOf is that of hearsay.Node.
	StateOf(ctx context.Context, member string) ([]hearsay.EncodedState, error)
	// Catalog lists the maps of all members.
	Catalog(ctx context.Context) (typedmaps.Catalog, error)
	// Reports is reportcalls.Ask. With a Limit, it may return all reports of the node itself beside the error.
	Reports(ctx context.Context, q reportcalls.Question) (reportcalls.Survey, error)
}

// Limit is a lasting reason why a node cannot ask other members.
type Limit string

// The limits. Each is a clause for people.
const (
	NoLimit  Limit = ""
	ReadOnly Limit = "a read-only address asks no other member"
	Observer Limit = "an observer cannot call members"
)

// LimitOf returns the limit that has caused an error of a Node, if any.
func LimitOf(err error) Limit {
	switch code := codeOf(err); {
	case code == admin.CodeReadOnly:
		return ReadOnly
	case code == admin.CodeObserver, errors.Is(err, hearsay.ErrObserver):
		return Observer
	}
	return NoLimit
}

// Reason describes an error of a Node.
func Reason(err error) string {
	if limit := LimitOf(err); limit != NoLimit {
		return string(limit)
	}
	return err.Error()
}

func codeOf(err error) admin.Code {
	if refusal, isRefused := errors.AsType[*admin.Error](err); isRefused {
		return refusal.Code
	}
	return ""
}

// Local returns a node in this process.
func Local(node *hearsay.Node) Node { return local{node, typedmaps.NewService(node)} }

type local struct {
	node *hearsay.Node
	maps *typedmaps.Service
}

func (l local) Diagnose(ctx context.Context) (hearsay.Diagnosis, error) { return l.node.Diagnose(ctx) }

func (l local) StateOf(_ context.Context, member string) ([]hearsay.EncodedState, error) {
	return l.node.StateOf(member)
}

func (l local) Catalog(ctx context.Context) (typedmaps.Catalog, error) {
	return l.maps.Catalog(ctx, struct{}{})
}

func (l local) Reports(ctx context.Context, q reportcalls.Question) (reportcalls.Survey, error) {
	return reportcalls.Ask(ctx, l.node, q)
}

// Remote returns the node behind an admin API.
func Remote(client *admin.Client) Node { return remote{client} }

type remote struct{ *admin.Client }

func (r remote) Catalog(ctx context.Context) (typedmaps.Catalog, error) {
	return typedmaps.Client{Poster: typedmaps.NodeOf(r.Client)}.Catalog(ctx)
}

func (r remote) Reports(ctx context.Context, q reportcalls.Question) (survey reportcalls.Survey, err error) {
	err = typedmaps.NodeOf(r.Client).Post(ctx, "/v1/reports", q, &survey)
	if LimitOf(err) != NoLimit {
		survey = r.ownReports(ctx)
	}
	return survey, err
}

// ownReports returns the gauges in the status, which every address serves.
func (r remote) ownReports(ctx context.Context) (survey reportcalls.Survey) {
	status, err := r.Status(ctx)
	if err != nil {
		return survey
	}
	var stats struct{ Libraries map[string]hearsay.Report }
	_ = json.Unmarshal(status.Stats, &stats) // invalid gauges are none
	survey.Answered = []string{status.Node.ID}
	for _, library := range slices.Sorted(maps.Keys(stats.Libraries)) {
		report := reportcalls.Report{Member: status.Node.ID, Library: library, Gauges: stats.Libraries[library].Gauges}
		survey.Reports = append(survey.Reports, report)
	}
	return survey
}
