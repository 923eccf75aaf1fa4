package typedstate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
	"github.com/hearsay-gossip/hearsay/state"
)

// Clear removes keys that no running member can read, after asking all of them. It takes several writes, and an error says
// how many keys are gone.
func (s *Service) Clear(ctx context.Context, c Clearing) (Result, error) {
	survey, err := s.survey(ctx, false, 0)
	if err != nil {
		return Result{}, err
	}
	remove := s.clearUnused
	if c.Unreadable {
		remove = s.clearUnreadable
	}
	count, err := remove(ctx, survey, c)
	if err != nil && count > 0 {
		err = fmt.Errorf("stopped after %d keys, which stay removed: %w", count, err)
	}
	return Result{Outcome: fieldstore.Written, Cleared: count}, err
}

func (s *Service) clearUnreadable(ctx context.Context, survey *survey, c Clearing) (int, error) {
	f, err := survey.choose(Target{Field: c.Name})
	if found := widest(f.versions); len(found) > 1 { // the node's own version settles that only for reads and writes
		err = conflictError(found)
	}
	if conflict, ok := errors.AsType[conflictError](err); ok {
		return 0, fmt.Errorf("%s: finish the rollout first", conflict.problem())
	}
	if err != nil {
		return 0, err
	}
	if err := survey.checkCertain(c, survey.messages[f.ID().Type]); err != nil {
		return 0, err
	}
	var readers []*fieldstore.Field
	for _, version := range f.versions {
		readers = append(readers, version.Field)
	}
	return s.store.Clear(ctx, f.ID(), readers)
}

func (s *Service) clearUnused(ctx context.Context, survey *survey, c Clearing) (count int, _ error) {
	typeID, number, err := survey.unused(c.Name)
	if err != nil {
		return 0, err
	}
	ids := slices.SortedFunc(maps.Keys(s.store.Keys()), func(a, b fieldstore.FieldID) int { return cmp.Compare(a.Number, b.Number) })
	ids = slices.DeleteFunc(ids, func(id fieldstore.FieldID) bool { return id.Type != typeID || number != nil && id.Number != *number })
	if len(ids) == 0 && survey.messages[typeID] == nil { // probably a misspelling
		return 0, errorf(ErrUnknownField, `%.200q has no keys to clear: give a name as "hearsay field list" shows it, where a dropped field has only a number`, c.Name)
	}
	if err := survey.checkCertain(c, survey.messages[typeID]); err != nil {
		return 0, err
	}
	for _, id := range ids {
		removed, err := s.store.Clear(ctx, id, nil)
		count += removed
		if err != nil {
			return count, err
		}
	}
	return count, nil
}

// unused returns the type that a name stands for, and the number if it names a field. It fails if a member uses that.
func (s *survey) unused(name string) (typeID uint32, number *uint32, _ error) {
	messageName, fieldName := splitName(name)
	whole, wholeErr := s.message(name)
	m, err := s.message(messageName)
	if err = cmp.Or(wholeErr, err); err != nil {
		return 0, nil, err
	}
	if whole != nil {
		return 0, nil, fmt.Errorf("%s is in use on %s: stop those members, or clear only the fields that it has dropped", whole.name, someOf(whole.members))
	}
	if m != nil {
		if used := widest(m.named(fieldName, "")); len(used) > 0 {
			return 0, nil, fmt.Errorf(`%s is in use on %s: drop it from their schema first, or remove single keys with "hearsay field remove"`,
				used[0].fullName(), someOf(used[0].members))
		}
		messageName = m.name
	}
	if n, ok := parseNumber(fieldName); ok && messageName != "" {
		return typeIDOf(messageName), &n, nil
	}
	return typeIDOf(name), nil, nil
}

// typeIDOf returns the ID for a full name, or for its digits.
func typeIDOf(name string) uint32 {
	if id, ok := parseNumber(name); ok {
		return id
	}
	return state.TypeID(name)
}

// checkCertain fails unless all members have described a message, which may be nil, or the operator takes the risk.
func (s *survey) checkCertain(c Clearing, m *message) error {
	const remedy = "if you are sure that nobody needs the keys, add -force"
	switch gaps := s.gapsOf(m); {
	case c.Force:
		return nil
	case len(gaps) > 0:
		return fmt.Errorf("cannot tell whether %s is in use: %s\n%s", c.Name, remedy, listOf(gaps, "\n", Gap.String))
	case m == nil:
		return fmt.Errorf("no running member uses %s, but its service may only be stopped: %s", c.Name, remedy)
	}
	return nil
}
