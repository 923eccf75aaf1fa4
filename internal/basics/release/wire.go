package release

// The range of wire versions that this release supports. Both have the same format. A node announces the range in its record, by
// which others tell its release: that of release 0.6 ends at 1.
const (
	MinWireVersion uint8 = 1
	MaxWireVersion uint8 = 2
)
