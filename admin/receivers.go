package admin

import (
	"context"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/operate/members"
)

// Receivers selects the members of a call, and limits its time.
type Receivers struct {
	// Members lists their IDs. nil means all live or returning members. An empty list is rejected.
	Members []string
	// Timeout is how long the node waits before it reports the remaining members as not answering. It should expire before
	// the request's context does. 0 means no limit; see Method.CallEach.
	Timeout time.Duration
	// Filter narrows Members to those that are live or returning and match it. If none does, the error has CodeNoMatch.
	Filter Filter
}

// receivers is Receivers in the body of a request.
type receivers struct {
	Members []string `json:"members,omitzero"`
	Timeout duration `json:"timeout,omitempty"`
	Filter
}

func (r Receivers) body() receivers { return receivers{r.Members, duration(r.Timeout), r.Filter} }

func (r *receivers) check() error {
	switch {
	case isEmpty(r.Members): // a filter without a result must not call everybody
		return newError(CodeBadRequest, "members is empty: give node IDs, or omit it to call all members")
	case isEmpty(r.Role), isEmpty(r.Label), isEmpty(r.Service), isEmpty(r.Zone), isEmpty(r.Status), isEmpty(r.Health):
		return newError(CodeBadRequest, "a list of the filter is empty: give a value, or omit the list")
	case r.Timeout < 0:
		return newError(CodeBadRequest, "timeout is %v: give a positive duration", time.Duration(r.Timeout))
	}
	if err := r.Filter.Check(); err != nil {
		return newError(CodeBadRequest, "%v", err)
	}
	return nil
}

// isEmpty reports whether a request has a list without an element.
func isEmpty[T any](list []T) bool { return list != nil && len(list) == 0 }

// beginCall counts a request as a command, applies its filter to its members, and returns the context of its call. The
// caller calls end.
func (h *handler) beginCall(ctx context.Context, to *receivers) (_ context.Context, end func(), err error) {
	if err := to.check(); err != nil {
		return nil, nil, err
	}
	release, err := h.acquireCommand(ctx)
	if err != nil {
		return nil, nil, err
	}
	end = release
	if to.Timeout > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, time.Duration(to.Timeout))
		end = func() { cancel(); release() }
	}
	if err := h.applyFilter(ctx, to); err != nil {
		end()
		return nil, nil, err
	}
	return ctx, end, nil
}

// applyFilter sets the members of a call to those that meet its filter. Unless the call only names members, it first
// waits until the node knows its cluster. Those that a stale node has lost stay receivers, so their answers are failures.
func (h *handler) applyFilter(ctx context.Context, to *receivers) error {
	if to.Filter.IsZero() && to.Members != nil {
		return nil
	}
	view, err := h.awaitKnownView(ctx)
	if err != nil || to.Filter.IsZero() {
		return err
	}
	var ids []string
	for _, m := range members.Select(h.node, members.Callable(view.LastGood()), to.Filter) {
		if to.Members == nil || slices.Contains(to.Members, m.ID) {
			ids = append(ids, m.ID)
		}
	}
	if ids == nil {
		among := ""
		if to.Members != nil {
			among = " among the named ones"
		}
		return newError(CodeNoMatch, "no live member%s has %v, so nobody was called: hearsay members lists the members", among, to.Filter)
	}
	slices.Sort(ids)
	to.Members = ids
	return nil
}
