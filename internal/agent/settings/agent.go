package settings

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/config"
)

// Agent is the section agent.
type Agent struct {
	Process    Process
	Store      Store
	Service    Service
	Handlers   Handlers
	Hooks      Hooks
	Access     Access
	Placements Placements
	Quorum     Quorum

	Subscribers []Subscriber
	// IsPublisher announces at the start that the agent publishes to topics.
	IsPublisher bool
	Programs    Programs
}

// Table returns the settings that store their values in a, in the order of the documentation.
func (a *Agent) Table() []config.Setting {
	return slices.Concat(
		processSettings(a),
		storeSettings(a),
		serviceSettings(a),
		handlerSettings(a),
		hookSettings(a),
		subscriberSettings(a),
		keyHookSettings(a),
		programSettings(a),
		accessSettings(a),
		placementSettings(a),
		quorumSettings(a),
	)
}
