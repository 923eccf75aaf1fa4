// Package sendqueue has the queue of the updates that a node sends to several members each.
// Those that were sent least go first.
package sendqueue
