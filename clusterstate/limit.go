package clusterstate

// PreferMemory implements inside.Store.
func (s insideStore) PreferMemory(bytes int, onTooLarge func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.preferredLimit = &preferredLimit{bytes, onTooLarge}
	s.applyPreferredLimit()
}

// preferredLimit is a lower value for Config.Memory. It waits until the store is loaded, which shows the size of the state.
type preferredLimit struct {
	bytes      int
	onTooLarge func()
}

// fits allows for concurrent writes, which take a full state slightly above its limit.
func (p *preferredLimit) fits(memory int) bool { return memory <= p.bytes+p.bytes/64 }

func (s *Store) applyPreferredLimit() {
	preferred := s.preferredLimit
	if preferred == nil || !s.ledger.IsLoaded {
		return
	}
	s.preferredLimit = nil
	if !preferred.fits(s.ledger.LastingMemory()) {
		s.node.Go(preferred.onTooLarge)
		return
	}
	s.config.Memory = preferred.bytes
	s.ledger.SetLimit(preferred.bytes)
}
