package proc

// Process is an entry of the system's process table.
type Process struct {
	ID, Parent, Group, Session int
	// Name is the start of the name of its executable.
	Name string
	// HasEnded is true for a zombie.
	HasEnded bool
}
