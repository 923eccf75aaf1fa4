//go:build unix && !linux

package supervisor

// On these systems, only the program's process group is known.

func adoptOrphans() error          { return nil }
func descendantsOutside(int) []int { return nil }
