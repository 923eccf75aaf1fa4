// Package proc starts, finds and reaps the processes below this one, for the agent's programs and for "hearsay lock".
//
// A process that calls [ReapOrphans] must start all its children with [Start]. Any other child counts as an orphan, and
// loses its exit status.
package proc
