// Package certcmd is the command "hearsay cert", which creates and revokes certificates. Its tests are in cmd/hearsay,
// because they run agents with what it writes.
package certcmd
