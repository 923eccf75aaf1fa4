package replicacalls

import (
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

// Operation is the end of the name of a method.
type Operation string

// The operations. Those that change something take a wire.Empty, and return a wire.Int64Value.
const (
	// Begin lets the shards that wait on the member go on without their data, and returns their number.
	Begin Operation = "begin"
	// Adopt binds a Store of another quorum to the present one. It returns 1 if it has done so, and otherwise 0.
	Adopt Operation = "adopt"
	// Export takes a replicasv1.Position, and returns a replicasv1.Page of the member's abandoned replicas.
	Export Operation = "export"
	// Discard deletes those replicas, and returns their number.
	Discard Operation = "discard"
)

// Of returns the name of the method for the service with a placement.Config.Name.
func (o Operation) Of(service string) string {
	return strings.TrimSuffix("sharded/"+service, "/") + "/" + string(o)
}

// Operands returns the name of a service, and perhaps the ID of a member, as the end of a command line for a shell.
func Operands(values ...string) string {
	var separator string
	var words []string
	for _, v := range values {
		if strings.HasPrefix(v, "-") {
			separator = "-- "
		}
		words = append(words, notation.ShellWord(v))
	}
	return separator + strings.Join(words, " ")
}
