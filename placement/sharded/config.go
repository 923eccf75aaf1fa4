package sharded

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/hearsay-gossip/hearsay/placement"
)

// MaxBytes is the maximum size of an HTTP request, of its answer, and of the data of a key: 16 MiB. They are
// in memory as a whole.
const MaxBytes = 16 << 20

// defaultTimeout is Config.Timeout with the default probe interval.
const defaultTimeout = 10 * time.Second

// Store keeps the data of a service. It must be empty when the service starts, unless it is a [DurableStore].
//
// The methods are called at the same time for different keys, and while requests read. They are not called
// for a key while its data changes. A Store must not drop keys by itself: use Config.Lifetime.
type Store interface {
	// Save returns the data of a key for other members, or nil if there is none.
	Save(key string) ([]byte, error)
	// Load replaces the data of a key by a result of Save on another member. nil removes it. After an
	// error, the other member keeps the data and tries again. Errors of both methods fail only their key.
	Load(key string, saved []byte) error
}

// Config configures a Service. Only Placement.Shards is required.
type Config struct {
	// Placement is for placement.Start. With Copies above 1, further members have the data, and a crash
	// loses none. By default, a handover takes as long as its data needs. If Handover is set, a new owner
	// begins after that time also without the data.
	Placement placement.Config
	// WaitForData makes a holder wait if all members with the data of its shard are away. Requests for the shard
	// then fail, until one of them returns or an operator gives the command that the finding names. By default,
	// the holder begins with the data that is left.
	WaitForData bool
	// OnMissingData is called, unless it is nil, when this member has begun to serve some shards although confirmed
	// changes may be missing. The log, a finding and a metric say so, too.
	OnMissingData func(shards []int)
	// Lifetime returns how long after its last change a key is deleted, or 0 for never. saved is its data, from
	// Store.Save. The result must be the same on all members. nil means that no key expires.
	Lifetime func(key string, saved []byte) time.Duration
	// Timeout limits a request with all its attempts. 0 means 10 probe intervals, and at least 10 seconds. That is
	// longer than the detection of a crash.
	Timeout time.Duration
	// Logger gets the problems. nil means the logger of the node.
	Logger *slog.Logger

	// Service is the name of the service in hearsay.Config.Services with which each member publishes the
	// address of its HTTP server. Without it, the service is reached only with a [Method].
	Service string
	// Client sends the HTTP requests to other members. nil means a client without TLS. A simulated node
	// needs the result of sim.Node.Client. Its Timeout is time on the clock of the node.
	Client *http.Client
	// Scheme is "http", the default, or "https". With "https" on a transport without encryption, the data
	// of shards also travels by https, to [Path].
	Scheme string
	// MaxBody is the maximum size of the body of an HTTP request: 1 to MaxBytes. 0 means MaxBytes.
	MaxBody int
	// RequireProof refuses the members of the first version of this package, which cannot prove who they are. Set
	// it when no such member is left, and none will return.
	RequireProof bool
}

// withDefaults returns the configuration with its defaults, or all its problems.
func (c Config) withDefaults(store Store, times timing) (Config, error) {
	var problems []error
	if store == nil {
		problems = append(problems, errors.New("the Store is nil: pass the value that keeps the data of the service"))
	}
	if c.Timeout < 0 {
		problems = append(problems, fmt.Errorf("Config.Timeout is %v: give a positive time, or 0 for %v", c.Timeout, times.requestTimeout()))
	}
	if c.MaxBody < 0 || c.MaxBody > MaxBytes {
		problems = append(problems, fmt.Errorf("Config.MaxBody is %d: use 1 to %d, or 0 for the most", c.MaxBody, MaxBytes))
	}
	c.Timeout, c.MaxBody, c.Scheme = cmp.Or(c.Timeout, times.requestTimeout()), cmp.Or(c.MaxBody, MaxBytes), cmp.Or(c.Scheme, "http")
	if c.Scheme != "http" && c.Scheme != "https" && c.Client == nil { // the transport of a program may know others
		problems = append(problems, fmt.Errorf(`Config.Scheme is %q: use "http" or "https"`, c.Scheme))
	}
	c.Placement.Copies = cmp.Or(c.Placement.Copies, 1)
	if err := errors.Join(problems...); err != nil {
		return Config{}, fmt.Errorf("sharded: %w", err)
	}
	return c, nil
}
