package settings

// Origin is where an entry with a program comes from.
type Origin struct {
	// Label begins the errors of the entry, such as "node.yaml:3: agent.checks".
	Label string
	// Directory is where the program is found and runs, or empty for the working directory.
	Directory string
}
