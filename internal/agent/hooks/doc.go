// Package hooks runs an agent's event handlers and key handlers: programs that receive the changes and the current state of
// some members, or of some keys.
//
// A [Hook] configures one handler. Each has its own loop, which reads a source and runs one instance of the program at a
// time. A slow program therefore receives net changes and delays no other handler. The [Set] starts and stops the loops
// and reports their failures.
//
// Unlike a queue of events, net changes cannot overflow, and a script that rebuilds its output is correct after any failure.
// The cost is that a handler misses changes that are undone before its next run. The input arrives on standard input, since
// environment variables are too small and files need a writable directory.
package hooks
