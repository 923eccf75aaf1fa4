package clusterstate

import "fmt"

// Config has the settings of a store. The zero value keeps the state in the node's data directory, and without one in
// memory only.
type Config struct {
	// File is the name of a file in which the state survives a restart of all members. Its folder must exist. Each
	// member needs a file of its own, and not all members need one. The default is kv.db in hearsay.Config.DataDir, if
	// that is set.
	File string
	// Memory limits the state, in bytes. An entry counts with its key, its value and about 160 more bytes. Beyond the limit,
	// writes of this member fail with ErrFull. It accepts those of others up to twice the limit. Give all members the same
	// value. The default is 256 MiB, and the minimum 64 KiB.
	Memory int
}

const (
	defaultMemory = 256 << 20
	minMemory     = 64 << 10
)

// Validate returns an error if a setting is impossible.
func (c Config) Validate() error {
	if c.Memory != 0 && c.Memory < minMemory {
		return fmt.Errorf("clusterstate: Memory is %d: give at least %d bytes, or 0 for 256 MiB", c.Memory, minMemory)
	}
	return nil
}
