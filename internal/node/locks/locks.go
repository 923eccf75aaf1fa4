package locks

import (
	"context"
	"reflect"
	"time"
)

// The limits of a Set.
const (
	MaxNameBytes = 160
	MaxSlots     = 1 << 18
	// MaxToken is above all valid tokens. Databases store them as signed numbers.
	MaxToken = 1 << 62
)

// Service is the session of one process with its group. All methods here are safe for concurrent use, and only those with
// a context wait.
type Service interface {
	// Open opens the locks with a name, which are numbered from 0 to slots-1. A process can have a name open only once.
	// The group grants locks of one name for only one number of slots at a time. Group.Lead uses the prefix "lead/".
	Open(name string, slots int) (Set, error)
	// Remaining returns for how much longer, on this host's clock, no other process gets a lock that this one holds and
	// does not drop. That also covers a crash. It is 0 without a lease.
	Remaining() time.Duration
	// Problem returns the reason why the process has no lease, with its remedy, or "".
	Problem() string
	// Charter identifies the present group. It is zero without one.
	Charter() Charter
	// LineageOf returns the lineage that a process of a live member has announced, or 0. In a large cluster, most members announce it
	// only while there are two groups. The generation of this member does not matter.
	LineageOf(member string, generation uint64) uint64
	// Adverts returns the replica that LineageOf reads, for a replicas.Cursor.
	Adverts() any
	// IsWorking reports whether the group has a leader, or enough running members that are about to elect one.
	IsWorking() bool
	// IsEphemeral reports whether the process is a candidate whose log ends with it.
	IsEphemeral() bool
	// IsClusterOfOne reports whether the settings of the process say so: quorum.Config.Expect is 1, and the node has no seeds.
	IsClusterOfOne() bool
}

// Charter identifies a group.
type Charter struct {
	// Lineage is the group from which this one descends by recoveries, or this one. A recovery keeps no values.
	Group, Lineage uint64
}

// Value is what the holders of a lock have left with it.
type Value struct {
	// Data is empty before the first write.
	Data []byte
	// OtherSlots is 0, unless the name has values only from a set with this other number of slots.
	OtherSlots int
}

// Set is an open set of locks.
type Set interface {
	// Want replaces the locks that the process asks for. It drops all others at once.
	Want(slots Bitmap)
	// Drop gives up a lock. Token never returns its token again. If it is still wanted, the process asks for it anew.
	Drop(slot int)
	// Token returns the fencing token of a lock that the process holds at this instant, or 0. It does not allocate, and takes
	// no mutex. After a gap in the lease, the same token comes back if nobody else has held the lock.
	Token(slot int) uint64
	// RaiseFloor makes the tokens of locks that are asked for from now on greater than a token from elsewhere.
	RaiseFloor(token uint64)
	// Read returns the last value that earlier holders have written, or one written under this token. Like Write, it keeps trying
	// until ctx ends, and succeeds only if the lock has had the token.
	Read(ctx context.Context, slot int, token uint64) (Value, error)
	// Write replaces the value of a lock, unless it has a later version under this token. Versions start at 1.
	Write(ctx context.Context, slot int, token, version uint64, data []byte) error
	// DiscardOnLeave notes that the data to which the values refer ends with this process. That covers the values written with
	// tokens up to the given one, and those of this process. The node's Leave tells the group, which need not have a leader.
	DiscardOnLeave(token uint64)
	// Discarded returns the greatest token that such a notice covers, or 0.
	Discarded() uint64
	// LastShutdown returns the greatest token that the group had granted when clean stops last left it without a majority, or 0.
	// Holders of tokens up to it may have left without anybody to save their notice. isOver says that most voters are back.
	LastShutdown() (token uint64, isOver bool)
	// Pin sets whether the process has data that depends on the values. If so, it moves to no unrelated group while its own exists.
	Pin(hasData bool)
	// Changed receives a value after a grant, and after the lease has begun or ended. It has one reader.
	Changed() <-chan struct{}
	// Close drops all locks, and frees the name.
	Close()
}

// Provider is implemented only by types that embed a Handle.
type Provider interface{ service() Service }

// Handle gives quorum.Group a Service without an exported name. It is no private.Part, because all of those have a method of
// the same name: a program's struct that embeds a Group and a placement.Shards would then not be a placement.Quorum.
type Handle struct{ s Service }

// NewHandle returns a handle for a service.
func NewHandle(s Service) Handle { return Handle{s} }

func (h Handle) service() Service { return h.s }

// Of returns the service of a provider. It returns nil for nil and a nil pointer, which a program can put into
// placement.Config.Quorum.
func Of(p Provider) Service {
	if p == nil {
		return nil
	}
	if v := reflect.ValueOf(p); v.Kind() == reflect.Pointer && v.IsNil() {
		return nil
	}
	return p.service()
}
