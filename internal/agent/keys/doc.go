// Package keys lets an agent own shards and hold leases on behalf of its service.
//
// The admin API grants the service short leases with placement.Shards.Promise. A lease must stay valid whatever happens
// to the agent. When a shard moves or the node leaves, the placement first waits for granted leases to expire. In a
// crash, pause or partition, they expire before the agent's own lease does and before other members take over. That also
// holds if the agent restarts at once.
//
// A granted lease lasts half a probe interval, which fits within the time that other members already wait after a death.
package keys
