// Package keys lets an agent own and hold keys for its service.
//
// The admin API answers the service with placement.Shards.Promise. An answer must stay true for its time, whatever the
// agent does meanwhile:
//
//	a shard moves                 the placement keeps its claim until the answers have run out
//	a crash, a pause or a split   an answer is shorter than the lease, and than the wait of the others after a death
//	a leave                       the placement waits for the answers before the node announces it
//	a restart                     the new process waits for StartDelay before it joins
package keys
