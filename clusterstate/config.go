package clusterstate

import "fmt"

// Config configures a store. The zero value persists the state in the node's data directory, or keeps it in memory
// only if the node has none.
type Config struct {
	// File is where the state is persisted, so that it survives a restart of the whole cluster. Its directory must exist.
	// Members cannot share a file, and not every member needs one. The default is kv.db in hearsay.Config.DataDir, if that
	// is set.
	File string
	// Memory limits the size of the state in bytes, counting each entry's key and value plus about 160 bytes of overhead.
	// Above the limit, local writes fail with ErrFull; writes from other members are accepted up to twice the limit. Use
	// the same value on all members. The default is 256 MiB, and the minimum is 64 KiB. A 32-bit program uses at most
	// 512 MiB.
	Memory int

	privateOptions
}

const (
	defaultMemory = 256 << 20
	minMemory     = 64 << 10
)

// Validate returns an error if a setting is invalid.
func (c Config) Validate() error {
	if c.Memory != 0 && c.Memory < minMemory {
		return fmt.Errorf("clusterstate: Memory is %d: give at least %d bytes, or 0 for 256 MiB", c.Memory, minMemory)
	}
	return nil
}
