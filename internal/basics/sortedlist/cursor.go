package sortedlist

// Cursor is a position in a List.
type Cursor[T Element[T]] struct {
	// chunks begins with the chunk of the position, and at is the index in it.
	chunks [][]T
	at     int
}

// First returns the position of the first element.
func (l *List[T]) First() Cursor[T] { return Cursor[T]{chunks: l.chunks} }

// Element returns the element at the position, or nil after the last one.
func (c *Cursor[T]) Element() *T {
	if len(c.chunks) == 0 {
		return nil
	}
	return &c.chunks[0][c.at]
}

// Advance moves to the next element. The position must have one.
func (c *Cursor[T]) Advance() {
	c.at++
	if c.at == len(c.chunks[0]) {
		c.chunks, c.at = c.chunks[1:], 0
	}
}

// AppendChanged appends the IDs of the elements that differ from those of another list, or that only one of the lists
// has, in order. It does not look into the chunks that the lists share.
func (l *List[T]) AppendChanged(ids []string, other *List[T]) []string {
	for a, b := l.First(), other.First(); ; {
		switch x, y := a.Element(), b.Element(); {
		case x == nil && y == nil:
			return ids
		case x == y && len(a.chunks[0])-a.at == len(b.chunks[0])-b.at:
			a, b = Cursor[T]{chunks: a.chunks[1:]}, Cursor[T]{chunks: b.chunks[1:]}
		case x != nil && y != nil && (*x).ID() == (*y).ID():
			if !(*x).Equal(*y) {
				ids = append(ids, (*x).ID())
			}
			a.Advance()
			b.Advance()
		case y == nil || x != nil && (*x).ID() < (*y).ID():
			ids = append(ids, (*x).ID())
			a.Advance()
		default:
			ids = append(ids, (*y).ID())
			b.Advance()
		}
	}
}
