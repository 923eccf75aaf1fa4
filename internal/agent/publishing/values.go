package publishing

import (
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay"
)

// values is what a member publishes about its service. Its maps and slices are never changed.
type values struct {
	Services map[string]string `json:"services,omitempty"`
	Labels   map[string]string `json:"labels,omitempty"`
	Roles    []string          `json:"roles,omitempty"`
	Version  string            `json:"app_version,omitempty"`
}

func valuesOf(cfg *hearsay.Config) values {
	return values{cfg.Services, cfg.Labels, cfg.Roles, cfg.AppVersion}
}

// differences returns the names of the values that differ in other, such as labels.shard.
func (v values) differences(other values) (names []string) {
	for _, name := range differentKeys(v.Services, other.Services) {
		names = append(names, "services."+name)
	}
	for _, name := range differentKeys(v.Labels, other.Labels) {
		names = append(names, "labels."+name)
	}
	if !slices.Equal(v.Roles, other.Roles) {
		names = append(names, "roles")
	}
	if v.Version != other.Version {
		names = append(names, "app_version")
	}
	return names
}

// edited returns v with the edits that lead from one configuration to another.
func (v values) edited(from, to values) values {
	v.Services, v.Labels = editedMap(v.Services, from.Services, to.Services), editedMap(v.Labels, from.Labels, to.Labels)
	if !slices.Equal(from.Roles, to.Roles) {
		v.Roles = to.Roles
	}
	if from.Version != to.Version {
		v.Version = to.Version
	}
	return v
}

func editedMap(m, from, to map[string]string) map[string]string {
	changes := make(map[string]*string)
	for _, name := range differentKeys(from, to) {
		changes[name] = nil
		if has(to, name) {
			changes[name] = new(to[name])
		}
	}
	return changed(m, changes)
}

// changed returns a copy of a map with changes. nil removes a name.
func changed(m map[string]string, changes map[string]*string) map[string]string {
	next := make(map[string]string, len(m))
	maps.Copy(next, m)
	for name, value := range changes {
		delete(next, name)
		if value != nil {
			next[name] = *value
		}
	}
	return next
}

// differentKeys returns the sorted keys that only one map has, or that have different values.
func differentKeys(a, b map[string]string) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool { return has(a, key) == has(b, key) && a[key] == b[key] })
}

func has(m map[string]string, key string) bool {
	_, ok := m[key]
	return ok
}
