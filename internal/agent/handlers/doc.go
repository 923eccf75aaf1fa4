// Package handlers answers the calls of other members for a service that is not written in Go. It passes each request
// to a program, or to an HTTP server on the same host. For an rpc of the agent's schema, both see JSON.
//
// Each handler has its own limit of processes, so a flood of calls cannot starve other methods or health checks. By default,
// a deadline stops a program, because the caller chose it. A lost caller does not, because nobody chose that. The program is
// stopped shortly before the deadline, so that the caller learns which program hung.
package handlers
