// Package hooks runs an agent's event handlers and key handlers: programs that receive the changes and the current state of
// some members, or of some keys.
//
// A [Hook] configures one handler. Each has its own loop, which reads a source and runs one instance of the program at a
// time. A slow program therefore receives net changes and delays no other handler. The [Set] starts and stops the loops
// and reports their failures.
package hooks
