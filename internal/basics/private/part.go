package private

// Part has a value that only Of returns.
type Part[T any] struct{ value T }

// New returns a part with a value.
func New[T any](value T) Part[T] { return Part[T]{value} }

func (p *Part[T]) get() T      { return p.value }
func (p *Part[T]) set(value T) { p.value = value }

// Owner is a pointer to a struct that embeds a Part.
type Owner[T any] interface {
	get() T
	set(T)
}

// Of returns the value of a part.
func Of[T any](owner Owner[T]) T { return owner.get() }

// Set replaces the value of a part. That is how a private option gets into a public Config.
func Set[T any](owner Owner[T], value T) { owner.set(value) }
