// Package reportcalls is the protocol by which a node reads the gauges and findings that libraries have reported on other members.
// Only the holder of a job knows its last run, and only the leaseholders of a map know its size.
//
// Members respond if they take part in a quorum or run a map (serve.go). The admin API and the web UI ask (ask.go). A diagnosis
// cannot carry these numbers, because it has one datagram for each member.
package reportcalls

//go:generate go run ../../../cmd/hearsay-gen -schema schema -out gen -tests=false
