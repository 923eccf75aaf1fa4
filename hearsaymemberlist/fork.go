package hearsaymemberlist

import (
	"reflect"
	"slices"

	"github.com/hashicorp/memberlist"
)

// Grafana's fork of memberlist has more settings. This file reads them by reflection, so that the bridge compiles with both.

// forkSetting returns a field of conf, which is invalid without the fork.
func forkSetting(conf *memberlist.Config, name string) reflect.Value {
	return reflect.ValueOf(conf).Elem().FieldByName(name)
}

// pushPullNodes returns the number of members in each exchange of state.
func pushPullNodes(conf *memberlist.Config) int {
	if nodes := forkSetting(conf, "PushPullNodes"); nodes.IsValid() {
		return max(1, int(nodes.Int()))
	}
	return 1
}

// applyNodeSelection returns the members that the setting NodeSelection permits.
func applyNodeSelection(conf *memberlist.Config, all []member) []member {
	selection := forkSetting(conf, "NodeSelection")
	if !selection.IsValid() || selection.IsNil() {
		return all
	}
	return selectNodes(selection.MethodByName("SelectNodes"), all)
}

// selectNodes returns the members that the fork's method SelectNodes permits, in their order, but the preferred one first.
func selectNodes(method reflect.Value, all []member) []member {
	states := reflect.MakeSlice(method.Type().In(0), len(all), len(all))
	for i, peer := range all {
		states.Index(i).Set(reflect.New(states.Type().Elem().Elem()))
		states.Index(i).Elem().FieldByName("Node").Set(reflect.ValueOf(*peer.Node))
	}
	results := method.Call([]reflect.Value{states})

	const (
		rankExcluded = iota
		rankPermitted
		rankPreferred
	)
	rank := map[string]int{}
	for _, selected := range results[0].Seq2() {
		rank[selected.Elem().FieldByName("Name").String()] = rankPermitted
	}
	if preferred := results[1]; !preferred.IsNil() {
		rank[preferred.Elem().FieldByName("Name").String()] = rankPreferred
	}
	slices.SortStableFunc(all, func(a, b member) int { return rank[b.Name] - rank[a.Name] })
	return slices.DeleteFunc(all, func(peer member) bool { return rank[peer.Name] == rankExcluded })
}
