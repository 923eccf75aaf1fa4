// Package handlers answers the calls of other members for a service that is not written in Go. It passes each request
// to a program, or to an HTTP server on the same host. For an rpc of the agent's schema, both see JSON.
package handlers
