package diagnosis

import (
	"maps"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/membership"
)

// UnavailableServices returns the services that no available member offers, each with the IDs of the members that
// should. Members that join, leave or have left are not expected to. A view that is not current proves nothing.
func UnavailableServices(view *membership.View) map[string][]string {
	if view.Freshness != membership.FreshnessCurrent {
		return nil
	}
	lacking := make(map[string][]string)
	for m := range view.Members() {
		if m.Status == membership.StatusUp || m.Status == membership.StatusSuspect {
			noteUnavailable(lacking, m)
		}
	}
	for m := range view.Gone() {
		if m.Status == membership.StatusDead {
			noteUnavailable(lacking, m)
		}
	}
	for m := range view.Members() {
		if len(lacking) == 0 {
			break
		}
		if m.Available() {
			for _, s := range m.Services {
				delete(lacking, s.Name)
			}
		}
	}
	return lacking
}

// noteUnavailable adds a member to each of its services that clients do not use.
func noteUnavailable(lacking map[string][]string, m membership.Member) {
	for name, health := range m.ServiceHealth {
		if health == membership.HealthUnhealthy {
			lacking[name] = append(lacking[name], m.ID)
		}
	}
	if !m.Available() {
		for _, s := range m.Services {
			lacking[s.Name] = append(lacking[s.Name], m.ID)
		}
	}
}

// findUnavailableServices adds one finding for all services that have the same members.
func (f *Facts) findUnavailableServices(l *findings) {
	lacking := UnavailableServices(f.View)
	byMembers := make(map[string][]string)
	for _, name := range slices.Sorted(maps.Keys(lacking)) {
		members := strings.Join(lacking[name], "\x00")
		byMembers[members] = append(byMembers[members], name)
	}
	for _, names := range byMembers { // tidy sorts them
		found := finding(ServiceUnavailable, "no available member offers "+serviceNames(names),
			`start or repair one of these members; "hearsay status" there shows the cause`, slices.Sorted(slices.Values(lacking[names[0]]))...)
		*l = append(*l, found.about(OfService, names, found.Nodes))
	}
	f.findDrains(l, lacking)
}

// findDrains names the drains of this node that keep a service unavailable. Other members cannot tell them from failures.
func (f *Facts) findDrains(l *findings, lacking map[string][]string) {
	const remedy = "to end the drain, run on its host: hearsay health unreported"
	var drained []string
	isNeeded, flags := false, ""
	for _, name := range slices.Sorted(maps.Keys(lacking)) {
		if !slices.Contains(lacking[name], f.View.Self) {
			continue
		}
		isNeeded = true
		if f.DrainedServices[name] {
			drained, flags = append(drained, name), flags+" -service "+Argument(name)
		}
	}
	if isNeeded && f.IsDrained {
		l.add(Drained, "is drained, and has a service that no other member offers", remedy, f.View.Self)
	}
	if len(drained) > 0 {
		l.add(Drained, "is drained for "+serviceNames(drained)+", which no other member offers", remedy+flags, f.View.Self)
	}
}

func serviceNames(names []string) string {
	if len(names) == 1 {
		return "the service " + names[0]
	}
	return "the services " + List(names)
}
