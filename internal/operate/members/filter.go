package members

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay"
)

// Filter selects the members that meet all its fields. An empty field is no condition, so the zero value selects all
// members. Texts are compared exactly.
type Filter struct {
	// Role, Label and Service are what a member must have, all of it. A label is NAME=VALUE, or NAME for any value.
	// An unhealthy service counts only if Health asks for that, and Available does not exclude it.
	Role    []string `json:"role,omitempty"`
	Label   []string `json:"label,omitempty"`
	Service []string `json:"service,omitempty"`
	// Zone, Status and Health are alternatives: a member must have one of each list. Health is that of HealthOf.
	Zone   []string         `json:"zone,omitempty"`
	Status []hearsay.Status `json:"status,omitempty"`
	Health []hearsay.Health `json:"health,omitempty"`
	// Available requires hearsay.Member.Available.
	Available bool `json:"available,omitempty"`
}

// Keys are the names of the fields of a Filter in JSON, in URLs and as flags.
var Keys = []string{"role", "label", "service", "zone", "status", "health", "available"}

// Add adds a condition. A status or a health can be a list with commas. An empty value is an error: it often comes
// from a variable without a value.
func (f *Filter) Add(key, value string) error {
	switch {
	case !slices.Contains(Keys, key):
		return fmt.Errorf("members cannot be selected by %q: use %s", key, strings.Join(Keys, ", "))
	case value == "":
		return fmt.Errorf("%s is empty: give a value, or omit it", key)
	}
	switch key {
	case "role":
		f.Role = append(f.Role, value)
	case "label":
		if value[0] == '=' {
			return fmt.Errorf("the label %q has no name: give NAME=VALUE, or NAME for any value", value)
		}
		f.Label = append(f.Label, value)
	case "service":
		f.Service = append(f.Service, value)
	case "zone":
		f.Zone = append(f.Zone, value)
	case "status":
		return addNamed(&f.Status, value, hearsay.StatusJoining, hearsay.StatusUp, hearsay.StatusSuspect, hearsay.StatusLeaving, hearsay.StatusDead, hearsay.StatusRemoved)
	case "health":
		return addNamed(&f.Health, value, hearsay.HealthUnreported, hearsay.HealthHealthy, hearsay.HealthDegraded, hearsay.HealthUnhealthy)
	case "available":
		if value != "true" {
			return fmt.Errorf("available is %q: give true, or omit it", value)
		}
		f.Available = true
	}
	return nil
}

// addNamed appends the values whose names are in a list.
func addNamed[T fmt.Stringer](values *[]T, list string, all ...T) error {
	known := names(all)
	given := strings.Fields(strings.ReplaceAll(strings.ToLower(list), ",", " "))
	if len(given) == 0 {
		given = []string{list}
	}
	for _, name := range given {
		i := slices.Index(known, name)
		if i < 0 {
			return fmt.Errorf("%q is unknown: give %s or %s", name, strings.Join(known[:len(known)-1], ", "), known[len(known)-1])
		}
		*values = append(*values, all[i])
	}
	return nil
}

func names[T fmt.Stringer](values []T) (all []string) {
	for _, v := range values {
		all = append(all, v.String())
	}
	return all
}

// ParseQuery returns the filter in the parameters of a URL. It ignores those that are not in Keys.
func ParseQuery(query url.Values) (f Filter, err error) {
	for _, key := range Keys {
		for _, value := range query[key] {
			if err := f.Add(key, value); err != nil {
				return Filter{}, err
			}
		}
	}
	return f, nil
}

// Query returns the filter as the parameters of a URL.
func (f Filter) Query() url.Values {
	query := url.Values{}
	for key, values := range map[string][]string{
		"role": f.Role, "label": f.Label, "service": f.Service, "zone": f.Zone, "status": names(f.Status), "health": names(f.Health),
	} {
		for _, value := range values {
			query.Add(key, value)
		}
	}
	if f.Available {
		query.Set("available", "true")
	}
	return query
}

// Check returns the error that Add has for a condition of the filter.
func (f Filter) Check() error {
	_, err := ParseQuery(f.Query())
	return err
}

// IsZero reports whether the filter has no condition.
func (f Filter) IsZero() bool {
	return len(f.Role)+len(f.Label)+len(f.Service)+len(f.Zone)+len(f.Status)+len(f.Health) == 0 && !f.Available
}

// IsDiagnostic reports whether a list with this filter shows the view as it is: the filter has no condition, or asks only
// for statuses other than up. Any other list can decide where work goes, and so follows the freshness of the view.
func (f Filter) IsDiagnostic() bool {
	return f.IsZero() || len(f.Status) > 0 && !slices.Contains(f.Status, hearsay.StatusUp)
}

// String returns the conditions for a message, such as: role "web", zone "eu-1".
func (f Filter) String() string {
	var conditions []string
	query := f.Query()
	for _, key := range Keys {
		for _, value := range query[key] {
			conditions = append(conditions, fmt.Sprintf("%s %q", key, value))
		}
	}
	return strings.Join(conditions, ", ")
}

// Match reports whether the filter selects a member.
func (f Filter) Match(m Member) bool {
	lacksRole := func(role string) bool { return !slices.Contains(m.Roles, role) }
	lacksService := func(name string) bool {
		_, has := m.Service(name)
		isSought := m.ServiceHealth[name] == hearsay.HealthUnhealthy && slices.Contains(f.Health, hearsay.HealthUnhealthy) && !f.Available
		return !has && !isSought
	}
	lacksLabel := func(label string) bool {
		name, want, hasValue := strings.Cut(label, "=")
		value, has := m.Labels[name]
		return !has || hasValue && value != want
	}
	return allows(f.Zone, m.Zone) && allows(f.Status, m.Status) && allows(f.Health, HealthOf(m, f.Service)) && (!f.Available || m.Available()) &&
		!slices.ContainsFunc(f.Role, lacksRole) && !slices.ContainsFunc(f.Service, lacksService) && !slices.ContainsFunc(f.Label, lacksLabel)
}

func allows[T comparable](alternatives []T, value T) bool {
	return len(alternatives) == 0 || slices.Contains(alternatives, value)
}
