package dns

import (
	"regexp"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/operate/members"
)

// spellable matches the names that a query can contain, apart from their case.
var spellable = regexp.MustCompile(`^[\w-]{1,63}(\.[\w-]{1,63})*$`)

// IsSpellable reports whether queries may use a node ID, a role or a service as it is written, in place of its Label.
func IsSpellable(name string) bool {
	return spellable.MatchString(name) && !hashedLabel.MatchString(strings.ToLower(name))
}

// spelling is a name in lower case. kind is the label that follows it in a query: "node", "role" or "service".
type spelling struct{ kind, text string }

// meaning is a name that a member has, with the Label of its records.
type meaning struct {
	spelling
	label string
}

// meaningsOf returns the names of a member. They do not depend on its health, so that a failure of "web" does not send
// its clients to "Web".
func meaningsOf(m members.Member) (all []meaning) {
	if !m.Status.Live() {
		return nil
	}
	add := func(kind, name string) {
		if IsSpellable(name) {
			all = append(all, meaning{spelling{kind, strings.ToLower(name)}, Label(name)})
		}
	}
	add("node", m.ID)
	for _, role := range namedRoles(m) {
		add("role", role)
	}
	for _, s := range m.Services {
		add("service", s.Name)
	}
	for name := range m.ServiceHealth { // a failed service is only here
		add("service", name)
	}
	return all
}

// spellings translates names with dots or upper case to their labels. So the zone has each record under one spelling only.
type spellings struct {
	// labels counts the uses of each label. There are several if names differ only in case.
	labels map[spelling]map[string]int
	// parents counts the names below each ending of a name with dots, such as "example.com" and "com".
	parents map[spelling]int
}

func newSpellings() spellings {
	return spellings{make(map[spelling]map[string]int), make(map[spelling]int)}
}

// count adds or removes one use of each name.
func (s spellings) count(all []meaning, change int) {
	for _, m := range all {
		if s.labels[m.spelling] == nil {
			s.labels[m.spelling] = make(map[string]int)
		}
		addCount(s.labels[m.spelling], m.label, change)
		if len(s.labels[m.spelling]) == 0 {
			delete(s.labels, m.spelling)
		}
		for i, c := range m.text {
			if c == '.' {
				addCount(s.parents, spelling{m.kind, m.text[i+1:]}, change)
			}
		}
	}
}

func addCount[K comparable](counts map[K]int, key K, change int) {
	counts[key] += change
	if counts[key] == 0 {
		delete(counts, key)
	}
}

// translate returns the name under which the zone has the records for the name of a query. Both are in lower case and
// without the domain. isParent reports that a name with dots lies below it: resolvers ask label by label, and give up
// at the first name that does not exist (RFC 8020).
func (s spellings) translate(name string) (_ string, isParent bool) {
	text, kind := cutLastLabel(name)
	if kind != "node" && kind != "role" {
		return s.translateService(name)
	}
	isParent = s.parents[spelling{kind, text}] > 0
	service, scope := s.cutScope(kind, text)
	name = s.labelOf(kind, scope) + "." + kind
	if service == "" {
		return name, isParent
	}
	service, isParentOfService := s.translateService(service)
	return service + "." + name, isParent || isParentOfService
}

// cutScope splits a text before the longest node ID or role at its end, or else before its last label.
func (s spellings) cutScope(kind, text string) (before, scope string) {
	scope = text
	for strings.Contains(scope, ".") && s.labels[spelling{kind, scope}] == nil {
		_, scope, _ = strings.Cut(scope, ".")
	}
	return strings.TrimSuffix(strings.TrimSuffix(text, scope), "."), scope
}

// translateService is translate for SERVICE.service, _SERVICE._tcp and _SERVICE._udp.
func (s spellings) translateService(name string) (_ string, isParent bool) {
	text, form := cutLastLabel(name)
	if text == "" || !slices.Contains([]string{"service", "_tcp", "_udp"}, form) {
		return name, false
	}
	if form == "service" {
		name = s.labelOf("service", text) + "." + form
	} else if service, ok := strings.CutPrefix(text, "_"); ok {
		name = "_" + s.labelOf("service", service) + "." + form
	}
	return name, s.parents[spelling{"service", text}] > 0
}

// labelOf returns the label of the only name with a spelling. Any other text stays as it is.
func (s spellings) labelOf(kind, text string) string {
	if labels := s.labels[spelling{kind, text}]; len(labels) == 1 {
		for label := range labels {
			return label
		}
	}
	return text
}

func cutLastLabel(name string) (before, last string) {
	i := strings.LastIndexByte(name, '.')
	return name[:max(i, 0)], name[i+1:]
}
