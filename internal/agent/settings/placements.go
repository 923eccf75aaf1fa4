package settings

// Placements has the placements in which the agent takes part.
type Placements struct {
	All []Placement
}

// Placement has the fields of a placement.Config. Role is that of its filter, or empty.
type Placement struct {
	Name, Role             string
	Shards, Copies, Weight int
}
