// Package supervisor runs a program only while a lease lasts.
//
// There are three processes. The command renews the lease. Its child, the supervisor, runs the same executable in a session of its
// own, so that no signal to the command or its process group reaches it. It starts the program, and ends it with its descendants.
//
// The supervisor asks the command for each renewal, and counts from before its question. So a delay anywhere only shortens the
// lease, and the two need no common clock. If the supervisor fails, the command kills the program. If both are killed, Linux kills
// the program's process group.
package supervisor
