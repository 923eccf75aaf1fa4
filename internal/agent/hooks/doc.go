// Package hooks runs the event handlers of an agent: programs that get the changes of the members, and the present members.
//
// A [Hook] is the configuration of one handler. Each one has a loop that reads a feed of package changes, and runs the
// program once at a time. So a slow program delays no other one, and gets net changes. The [Set] starts and ends the loops,
// and reports their failures.
package hooks
