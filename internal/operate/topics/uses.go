package topics

import "github.com/hearsay-gossip/hearsay"

// Uses returns the topics that a member publishes and subscribes to, given the result of Node.StateOf. They are sorted. The node that
// asks need not use topics itself.
func Uses(state []hearsay.EncodedState) (published, subscribed []string) { return inside.Uses(state) }
