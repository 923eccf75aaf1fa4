package proc

// Process is an entry of the system's process table.
type Process struct {
	ID, Parent, Group int
	// HasEnded is true for a zombie.
	HasEnded bool
}
