package placement

// Explain is for the tests of explanations.
func (s *Shards) Explain() string { return s.explain() }
