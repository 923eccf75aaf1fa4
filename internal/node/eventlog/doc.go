// Package eventlog writes the events of a real node to its log.
//
//	events.go     the line of each event
//	summary.go    one line for many changes in a large cluster
//	unhealthy.go  the warning about members that stay unhealthy
package eventlog
