package typedstate

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
)

// splitName returns the two parts of MESSAGE.FIELD. The message is empty without a dot.
func splitName(name string) (message, field string) {
	dot := strings.LastIndex(name, ".")
	return name[:max(dot, 0)], name[dot+1:]
}

func parseNumber(text string) (number uint32, ok bool) {
	n, err := strconv.ParseUint(text, 10, 32)
	return uint32(n), err == nil
}

// message returns the message with a type ID, a full name or the end of one, or nil.
func (s *survey) message(name string) (found *message, _ error) {
	if id, ok := parseNumber(name); ok {
		return s.messages[id], nil
	}
	var meant []string
	for _, m := range s.messages {
		if m.name == name {
			return m, nil
		}
		if strings.HasSuffix(m.name, "."+name) {
			found, meant = m, append(meant, m.name)
		}
	}
	if len(meant) > 1 {
		slices.Sort(meant)
		return nil, errorf(ErrBadRequest, "several messages are named %s: write one of %s", name, someOf(meant))
	}
	return found, nil
}

// named returns the descriptions of the field with a name or a number, and those that give its number another name.
// Unless member is empty, only its descriptions count. A name that the node's own schema has means what it does there.
func (m *message) named(name, member string) []*field {
	all := slices.DeleteFunc(slices.Clone(m.fields), func(f *field) bool { return member != "" && !slices.Contains(f.members, member) })
	if number, ok := parseNumber(name); ok {
		return slices.DeleteFunc(all, func(f *field) bool { return f.Number != number })
	}
	meant := numbersNamed(name, slices.DeleteFunc(slices.Clone(all), func(f *field) bool { return !f.isOwn }))
	if len(meant) == 0 {
		meant = numbersNamed(name, all)
	}
	return slices.DeleteFunc(all, func(f *field) bool { return !slices.Contains(meant, f.Number) })
}

// numbersNamed returns the numbers of the fields with a name, or else of those that have kept it with the option json_name.
func numbersNamed(name string, fields []*field) []uint32 {
	var exact, kept []uint32
	for _, f := range fields {
		switch {
		case f.Name == name:
			exact = append(exact, f.Number)
		case f.JSONName == name, f.JSONName == dynamic.CamelCase(name):
			kept = append(kept, f.Number)
		}
	}
	if len(exact) > 0 {
		return exact
	}
	return kept
}

// choice is the description by which a request is answered, with all versions of its field. It has the names of the first version,
// so that no other member can change the JSON of a node that uses the field itself.
type choice struct {
	*field
	versions []*field
}

func (s *survey) choose(t Target) (choice, error) {
	messageName, fieldName := splitName(t.Field)
	m, err := s.message(messageName)
	if err != nil {
		return choice{}, err
	}
	var versions []*field
	if m != nil {
		versions = m.named(fieldName, t.Member)
	}
	switch found := widest(versions); {
	case len(found) == 0:
		return choice{}, s.unknownField(t, m)
	case len(found) > 1 && !versions[0].isOwn:
		return choice{}, conflictError(found)
	case slices.ContainsFunc(versions, func(f *field) bool { return !f.isSupported() }):
		return choice{}, fmt.Errorf("%s has options that this node does not know: upgrade it", found[0].fullName())
	default:
		return choice{versions[0].extendedBy(versions).combinedWith(versions), versions}, nil
	}
}

// conflictError has the descriptions of a field that disagree.
type conflictError []*field

func (e conflictError) problem() string {
	return fmt.Sprintf("the members disagree about %s: %s", e[0].fullName(), listOf(e, "; ", (*field).summary))
}

func (e conflictError) Error() string {
	return e.problem() + ": finish the rollout, or choose one of these members with -member"
}

// unknownField explains why a target has no description. m is its message, or nil.
func (s *survey) unknownField(t Target, m *message) error {
	switch {
	case t.IsLocal:
		return errorf(ErrUnknownField, "this node does not describe a field %.200q, and a read-only address asks no other member: use the main address", t.Field)
	case t.Member != "":
		return errorf(ErrUnknownField, `the member %.200q does not describe a field %.200q: "hearsay field list" shows the fields and their members`, t.Member, t.Field)
	}
	text := fmt.Sprintf("no running member describes a field %.200q: start a service that uses it", t.Field)
	if whole, _ := s.message(t.Field); whole != nil || !strings.Contains(t.Field, ".") {
		m, text = whole, fmt.Sprintf("%.200q is not the name of a field: give MESSAGE.FIELD", t.Field)
	}
	var names []string
	for _, other := range s.messages {
		for _, f := range other.fields {
			if m == nil || m == other {
				names = append(names, f.fullName())
			}
		}
	}
	slices.Sort(names)
	if len(names) > 0 {
		text += ", or write one of " + someOf(slices.Compact(names))
	}
	if gaps := s.gapsOf(m); len(gaps) > 0 {
		text += "\n" + listOf(gaps, "\n", Gap.String)
	}
	return errorf(ErrUnknownField, "%s", text)
}

// gapsOf returns the reasons why a message, which may be nil, can have further descriptions.
func (s *survey) gapsOf(m *message) []Gap {
	if m == nil {
		return s.gaps
	}
	return slices.Concat(m.gaps, s.gaps)
}
