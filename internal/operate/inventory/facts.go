package inventory

import (
	"context"
	"slices"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/node/reportcalls"
	"github.com/hearsay-gossip/hearsay/internal/operate/typedmaps"
)

// Facts are the answers of a cluster at one time. Each error says why the field before it is empty or incomplete.
type Facts struct {
	Catalog    typedmaps.Catalog
	CatalogErr error
	// Survey has the reports of jobs and maps.
	Survey    reportcalls.Survey
	SurveyErr error
	Topics    []Topic
	TopicsErr error
}

// Gather makes up to two calls of each member. view is that of the node.
func Gather(ctx context.Context, node Node, view *hearsay.View) (f Facts) {
	var asking sync.WaitGroup
	asking.Go(func() {
		f.Survey, f.SurveyErr = node.Reports(ctx, reportcalls.Question{Prefixes: []string{jobPrefix, mapLibrary}})
	})
	states, err := statesOf(ctx, node, view)
	f.Topics, f.TopicsErr = topicsIn(states), err
	if err != nil || hasPlacement(states) { // else there is no map, and each call would count as failed
		f.Catalog, f.CatalogErr = node.Catalog(ctx)
	}
	asking.Wait()
	return f
}

// memberStates has the state of each live member, by ID.
type memberStates map[string][]hearsay.EncodedState

// statesOf reads what the members gossip, so the node asks nobody.
func statesOf(ctx context.Context, node Node, view *hearsay.View) (memberStates, error) {
	states := memberStates{}
	for m := range view.Members() {
		types, err := node.StateOf(ctx, m.ID)
		if err != nil && codeOf(err) != admin.CodeUnknownMember { // it may have gone since
			return nil, err
		}
		states[m.ID] = types
	}
	return states, nil
}

func hasPlacement(states memberStates) bool {
	for _, types := range states {
		if slices.ContainsFunc(types, reportcalls.IsPlacement) {
			return true
		}
	}
	return false
}
