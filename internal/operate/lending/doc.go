// Package lending holds locks of the quorum for the clients of the admin API.
//
// The node cannot stop a client, so it makes promises: each renewal says for how long nobody else gets the lock. A promise never
// outlasts the node's own lease, which covers a crash of the node. A running node keeps the lock until the client releases it, or
// until the last promise is over. A closed connection frees nothing, because the client's work may continue. It only
// makes the lock one that an operator can free.
package lending
