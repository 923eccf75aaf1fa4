// Package replicas connects the replicas of a node's state to the node's
// protocol. It attaches them and feeds them the changes of all members' state,
// in order. A Cursor tells their readers which members have changed.
// Real and simulated nodes share it.
package replicas
