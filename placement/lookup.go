package placement

// Table returns the current owners of all shards. Use it for several calls that must have the
// same epoch.
func (s *Shards) Table() *Table { return s.current.Load().Table }

// Owner returns the ID of the first owner of a key, or "" if no member may own shards. It
// takes one atomic load and does not allocate.
func (s *Shards) Owner(key []byte) string { return s.current.Load().Owner(key) }

// Owners returns the IDs of a key's owners, starting with the first owner. They are in different zones where
// possible. There are fewer than Config.Copies if there are too few members, and one more during a handover. Do not
// modify the slice.
func (s *Shards) Owners(key []byte) []string { return s.current.Load().Owners(key) }

// Epoch returns a hash of everything that determines the owners. Members with equal epochs
// have equal owners. Send it with a request: a receiver with another epoch knows that one of
// the two has an old view.
func (s *Shards) Epoch() uint64 { return s.current.Load().Epoch() }
