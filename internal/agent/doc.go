// Package agent runs a node in a process of its own, for services that do not embed the library.
//
// Package daemon starts, serves and stops the node. This package adds the capabilities that only the agent has. Each is one part,
// in a file part_*.go that connects its settings to a package below this one.
//
// Each of those packages gives the reasons for its design. config.Load rejects an agent section, so that a Go program does
// not appear to run its checks. It only warns about the agent's environment variables, which a program may have inherited.
//
// Two choices serve scripts. Values and counters share one key space, so that commands need no flag for the type. And a call whose
// filter matches no member is an error, because a script would mistake an empty result for success.
package agent
