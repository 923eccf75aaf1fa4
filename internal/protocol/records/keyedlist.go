package records

// KeyedList holds at most one value for each member key. Unlike a map, it has an order
// that depends only on the calls that filled it, so that runs are reproducible. The zero
// value is an empty list.
type KeyedList[T any] struct {
	values []T
	// keys has the key of each value, and places the index of each key.
	keys   []uint64
	places map[uint64]int
}

// Len returns the number of values.
func (l *KeyedList[T]) Len() int { return len(l.values) }

// At returns the value at index i, from 0 to Len-1. The pointer is valid until the next
// call of Put or Remove.
func (l *KeyedList[T]) At(i int) *T { return &l.values[i] }

// Find returns the value of a key, or nil. The pointer is valid until the next call of
// Put or Remove.
func (l *KeyedList[T]) Find(key uint64) *T {
	if i, ok := l.places[key]; ok {
		return &l.values[i]
	}
	return nil
}

// Put sets the value of a key and returns a pointer to it, like Find.
func (l *KeyedList[T]) Put(key uint64, value T) *T {
	if known := l.Find(key); known != nil {
		*known = value
		return known
	}
	if l.places == nil {
		l.places = make(map[uint64]int)
	}
	l.places[key] = len(l.values)
	l.keys = append(l.keys, key)
	l.values = append(l.values, value)
	return &l.values[len(l.values)-1]
}

// Remove removes the value of a key, if there is one. The last value takes its index.
func (l *KeyedList[T]) Remove(key uint64) {
	i, ok := l.places[key]
	if !ok {
		return
	}
	l.values, l.keys = removeAt(l.values, i), removeAt(l.keys, i)
	if i < len(l.keys) {
		l.places[l.keys[i]] = i
	}
	delete(l.places, key)
	if len(l.values) == 0 {
		*l = KeyedList[T]{} // releases the memory
	}
}
