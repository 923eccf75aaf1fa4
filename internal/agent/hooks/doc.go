// Package hooks runs an agent's event handlers: programs that receive membership changes and the current members.
//
// A [Hook] configures one handler. Each has its own loop, which reads a feed from package changes and runs one instance
// of the program at a time. A slow program therefore receives net changes and delays no other handler. The [Set] starts
// and stops the loops and reports their failures.
package hooks
