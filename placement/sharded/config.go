package sharded

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/placement"
)

// MaxBytes is the maximum size of an HTTP request, a response or a key's data: 16 MiB. Each is buffered in memory.
// The values of a [Map] have a lower limit.
const MaxBytes = 16 << 20

// defaultTimeout is Config.Timeout with the default probe interval.
const defaultTimeout = 10 * time.Second

// Store holds a member's share of the data. It must start empty, unless it is a [DurableStore].
//
// Its methods are called concurrently for different keys and during reads, but never for a key that is being
// written. A Store must not evict keys; use Config.Lifetime instead.
//
// A key that a DurableStore cannot Save is repaired: Load gets the same bytes from another replica.
type Store interface {
	// Save serialises a key's data for replication. It returns nil if the key does not exist, an error for a damaged
	// value, and the same bytes for equal data. A key that is too large, or that Load rejects, keeps its shard from getting a new
	// replica, and makes Drain fail, until it is overwritten or deleted.
	Save(key string) ([]byte, error)
	// Load overwrites a key with the result of Save on another member, or deletes it if given nil. If it fails, the
	// sender keeps the data and retries. An error from either method affects only that key.
	Load(key string, saved []byte) error
}

// Config configures a Service. Only Placement.Shards is required.
type Config struct {
	// Placement is passed to placement.Start. A nil Quorum means the one that runs on the node. Copies 0 means 3, or 1 in a
	// cluster of one: on a node without seeds whose quorum.Config.Expect is 1. Leave Handover at 0, so that a new owner waits
	// for its data without a limit.
	Placement placement.Config
	// Cache declares that the data may be lost. A shard whose replicas are all down or cut off then goes on without their
	// data. Otherwise its requests fail until a replica returns or an operator accepts the loss; only memory that a clean
	// stop of all members has discarded is not awaited. A cache cannot have a DurableStore.
	Cache bool
	// OnMissingData, if set, is called when this member starts serving shards that may lack confirmed writes. The log, a
	// finding and a metric also report this. If the member fails just then, the next leaseholder reports it too.
	OnMissingData func(shards []int)
	// Lifetime returns how long after its last change a key is deleted, or 0 for never. saved is its data, from
	// Store.Save. The result must be the same on all members. nil means that no key expires. A request renews the time
	// only if it changes the data, or is a successful HTTP PUT. Requests never see an expired key, but Service.All can until it is
	// removed, normally within a second.
	Lifetime func(key string, saved []byte) time.Duration
	// Timeout limits a request, including retries. 0 means 10 probe intervals or 10 seconds, whichever is longer, which
	// covers a typical failover.
	Timeout time.Duration
	// Logger receives warnings and errors. nil means the node's logger.
	Logger *slog.Logger
	// MaxBody is the maximum size of the body of an HTTP request: 1 to MaxBytes. 0 means MaxBytes.
	MaxBody int
}

// withDefaults returns the configuration with its defaults, or all its problems.
func (c Config) withDefaults(store Store, times timing) (Config, error) {
	switch {
	case c.Placement.Quorum == nil:
		return Config{}, errors.New("sharded: the node runs no quorum, which grants the leases and records the in-sync replicas: " +
			"call quorum.Start first, with Expect 0 if the member must not vote; under package app, set agent.quorum.expect or agent.quorum.client")
	case locks.Of(c.Placement.Quorum) == nil:
		return Config{}, errors.New("sharded: Placement.Quorum is nil or empty: pass the result of quorum.Start, after checking its error")
	}
	var problems []error
	if store == nil {
		problems = append(problems, errors.New("the Store is nil: pass the value that keeps the data of the service"))
	}
	if c.Timeout < 0 {
		problems = append(problems, fmt.Errorf("Config.Timeout is %v: give a positive time, or 0 for %v",
			c.Timeout, times.requestTimeout()))
	}
	if c.MaxBody < 0 || c.MaxBody > MaxBytes {
		problems = append(problems, fmt.Errorf("Config.MaxBody is %d: use 1 to %d, or 0 for the maximum", c.MaxBody, MaxBytes))
	}
	c.Timeout = cmp.Or(c.Timeout, times.requestTimeout())
	c.MaxBody = cmp.Or(c.MaxBody, MaxBytes)
	if _, isDurable := store.(DurableStore); isDurable {
		if c.Cache {
			problems = append(problems, errors.New("Config.Cache is set, but the Store is durable: leave Cache unset, or keep the data in memory"))
		}
		if locks.Of(c.Placement.Quorum).IsEphemeral() {
			problems = append(problems, errors.New("the Store is durable, but the quorum, which knows the in-sync replicas, is not: "+
				"set data_dir, and leave quorum.Config.Ephemeral unset"))
		}
	}
	c.Placement.Copies = cmp.Or(c.Placement.Copies, defaultCopies(locks.Of(c.Placement.Quorum)))
	if err := errors.Join(problems...); err != nil {
		return Config{}, fmt.Errorf("sharded: %w", err)
	}
	return c, nil
}

// defaultCopies is Placement.Copies for all services and maps. Two members suffice for three, so only the explicit choice of a
// cluster of one lowers it. It depends on settings and not on the members in view, which a partition or a slow start would reduce.
func defaultCopies(group locks.Service) int {
	if group.IsClusterOfOne() {
		return 1
	}
	return 3
}
