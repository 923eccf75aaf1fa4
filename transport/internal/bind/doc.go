// Package bind opens the listening sockets of the transports.
package bind
