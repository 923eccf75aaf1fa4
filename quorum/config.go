package quorum

import "fmt"

// Config configures the part of one member in the group.
type Config struct {
	// Expect makes the member a candidate for a vote. A new group waits until this many candidates have met. Set it to the
	// usual number of candidates: with half of that or less, both sides of a partition can found a group. An existing group
	// does not wait for the number. Failover needs three candidates.
	//
	// With 0, the member uses the group, but never votes and has no log.
	Expect int
	// Dir is the directory for the log of a candidate, and for unconfirmed releases of locks with a TTL. "" means
	// hearsay.Config.DataDir. Without either, a vote is lost with its process, and losing most votes at once needs [Group.Recover].
	Dir string
	// Ephemeral says that the directory is deleted after a clean stop, like an emptyDir in Kubernetes. The vote then outlasts a
	// crash, but Leave gives it up for good.
	Ephemeral bool
}

// maxExpect is the size of the largest clusters.
const maxExpect = 100_000

func (c Config) validate() error {
	if c.Expect < 0 || c.Expect > maxExpect {
		return fmt.Errorf("quorum: Expect is %d: use the number of members that may vote, such as 3, or 0 on a member that must not",
			c.Expect)
	}
	return nil
}
