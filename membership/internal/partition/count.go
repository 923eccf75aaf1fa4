package partition

// Count compares the members that a node reaches with those that it misses. It is the only way in which the
// protocol asks "am I on the smaller side?".
//
// The callers differ only in which deaths they count, because each has promised something else:
//
//	whether to speak for the majority,   the deaths of the last 600 probe intervals      partition_majority.go
//	and the event MajorityLost
//	whether the view is stale            the members that fell silent together           partition_outage.go
//	whether a new process must wait      the members that its state file lists           view_assessor.go
//	whether to stop listing the dead     the listed deaths that no closed port explains  view_reaper.go
type Count struct {
	// Answering is the number of members on the node's side, including the node.
	Answering int
	// Suspect is the number of members that are silent, but not yet dead. Verdicts come one after another, so a node
	// that counted only deaths would take the beginning of a partition for a few crashes.
	Suspect int
	// Dead is the number of members that have died, and may run behind a partition.
	Dead int
	// Expected is the size that the cluster has had. If new members have filled it up again, they have
	// replaced the dead, which are then not missed.
	Expected int
}

// Side is the size of the node's side, relative to the members that it misses.
type Side int8

// The sides. Of two equal halves, each is Half.
const (
	Smaller Side = iota
	Half
	Larger
)

// Missing returns the number of members that may form another side.
func (c Count) Missing() int {
	vacancies := max(c.Expected-c.Answering-c.Suspect, 0)
	return c.Suspect + min(c.Dead, vacancies)
}

// Side returns the side that the node is on.
func (c Count) Side() Side {
	switch missing := c.Missing(); {
	case c.Answering < missing:
		return Smaller
	case c.Answering == missing:
		return Half
	}
	return Larger
}
