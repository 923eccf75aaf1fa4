package placement

// Explain is for the tests in contact_test.go.
func (s *Shards) Explain() string { return s.explain() }
