package inventory

import (
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/operate/topics"
)

// Topic is a topic with the live members that use it.
type Topic struct {
	Name        string   `json:"name"`
	Publishers  []string `json:"publishers,omitempty"`
	Subscribers []string `json:"subscribers,omitempty"`
}

// topicsIn returns the topics by name.
func topicsIn(states memberStates) (all []Topic) {
	publishers, subscribers := map[string][]string{}, map[string][]string{}
	for _, id := range slices.Sorted(maps.Keys(states)) {
		published, subscribed := topics.Uses(states[id])
		for _, name := range published {
			publishers[name] = append(publishers[name], id)
		}
		for _, name := range subscribed {
			subscribers[name] = append(subscribers[name], id)
		}
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(publishers)), maps.Keys(subscribers))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		all = append(all, Topic{name, publishers[name], subscribers[name]})
	}
	return all
}
