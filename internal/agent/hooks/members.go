package hooks

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/operate/changes"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
)

// memberSubject is the members and the changes that an event handler selects.
type memberSubject struct {
	settings settings.Hook
	filter   members.Filter
}

// New returns the event handler for an entry of the configuration. dir is that of program.Parse. New reads no file.
func New(entry settings.Hook, dir string) (Hook, error) {
	h := memberSubject{settings: entry}
	for _, condition := range entry.Members {
		key, value, hasValue := strings.Cut(condition, "=")
		if !hasValue && key == "available" {
			value = "true"
		}
		if err := h.filter.Add(key, value); err != nil {
			return Hook{}, err
		}
	}
	if i := slices.IndexFunc(h.filter.Status, hearsay.Status.IsGone); i >= 0 {
		return Hook{}, fmt.Errorf("status=%v selects no member, because a handler sees the live ones: select the changes died and left instead", h.filter.Status[i])
	}
	p, err := program.Parse(entry.Program, dir)
	return Hook{p, h, fmt.Sprint(entry.Program, entry.Changes, entry.Members)}, err
}

// wants reports whether a change starts the program. A program that waits for new members also needs those that have
// restarted, because a slow one gets a leave and a join as that. And it needs metadata that has come late.
func (h memberSubject) wants(c changes.Change) bool {
	kinds := h.settings.Changes
	if changes.IsOwnAbsence(c) && len(kinds) > 0 { // it is no reason for an alert, but changes a list of members
		selectsLosses := slices.Contains(kinds, changes.Left) || slices.Contains(kinds, changes.Died)
		return selectsLosses && slices.Contains(kinds, changes.Joined)
	}
	return len(kinds) == 0 || slices.ContainsFunc(kinds, c.Has) ||
		slices.Contains(kinds, changes.Joined) && (c.Has(changes.Restarted) || c.HasFirstMetadata())
}

func (h memberSubject) follow(ctx context.Context, set *Set) (source, error) {
	follow := changes.Follow
	if slices.Contains(h.settings.Changes, changes.Died) {
		follow = changes.FollowDeaths
	}
	feed, err := follow(ctx, set.node, h.filter)
	return &memberSource{memberSubject: h, feed: feed, unsent: changes.Net{Filter: h.filter, Self: set.node.ID()}}, err
}

// memberSource is the source of an event handler.
type memberSource struct {
	memberSubject
	feed *changes.Feed
	// unsent has the changes for the next run, and sent those of the present one.
	unsent changes.Net
	sent   []changes.Change
	// freshness is that of the last run that has succeeded, and sentFreshness that of the present one.
	freshness, sentFreshness hearsay.Freshness
	// relistings and sentRelistings are the same for Feed.Relistings.
	relistings, sentRelistings int
}

func (s *memberSource) ready() <-chan struct{} { return s.feed.Ready() }

func (s *memberSource) collect(at standing) bool {
	latest := s.feed.Take()
	isWanted := slices.ContainsFunc(latest, s.wants) || s.wantsFreshness(at, s.feed.Freshness())
	if isWanted || at != upToDate {
		s.keep(latest)
	}
	return isWanted
}

func (s *memberSource) next(at standing) (*program.Job, error) {
	s.sentRelistings = s.feed.Relistings()
	latest, present := s.feed.TakeAll()
	s.keep(latest)
	s.sent, s.sentFreshness = s.unsent.Take(), present.Freshness
	in := input{
		IsStart: at == starting, Changes: []changes.Change{}, Members: present.Members,
		Freshness: present.Freshness, hasNewFreshness: s.wantsFreshness(at, present.Freshness),
	}
	for _, c := range s.sent {
		if s.wants(c) {
			in.Changes = append(in.Changes, c)
		}
	}
	if len(in.Changes) == 0 && !in.hasNewFreshness && at == upToDate {
		return nil, nil // the change was undone at once
	}
	return new(s.job(in)), nil
}

func (s *memberSource) finish(hasSucceeded bool) {
	if hasSucceeded {
		s.freshness, s.relistings = s.sentFreshness, s.sentRelistings
	} else {
		s.keep(s.sent)
	}
	s.sent = nil
}

// wantsFreshness reports whether a freshness starts the program. Of those that select their changes, it starts only
// one that keeps a list of members, when the last good ones gain or lose a member that has died before.
func (s *memberSource) wantsFreshness(at standing, freshness hearsay.Freshness) bool {
	switch {
	case at == starting:
		return false
	case len(s.settings.Changes) == 0:
		return freshness != s.freshness
	}
	return slices.Contains(s.settings.Changes, changes.Joined) && s.feed.Relistings() != s.relistings
}

func (s *memberSource) keep(all []changes.Change) {
	for _, c := range all {
		s.unsent.Add(c)
	}
}
