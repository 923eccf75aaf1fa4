// Command hearsay runs and operates nodes, creates keys and certificates, and
// runs the simulator.
//
//	hearsay COMMAND [operands and flags]
//
// "hearsay -help" lists the commands, and "hearsay help COMMAND" describes one.
//
// # Files
//
// The name of a file begins with its subject. These are the groups of the help:
//
//	run_*         agent, dev, reload, leave, log-level
//	inspect_*     doctor, status, members, watch, top, ui, wait, shards
//	admit_*       join, forget, quarantine, release
//	service*      service, health, checks, renew
//	data_*        state, kv, field, map, replicas, call
//	topic_*       publish, subscribe
//	quorum*       quorum, lock
//	encryption_*  keys, keygen; cert is in internal/certcmd
//	other_*       version, completion, man; sim is in internal/simcmd
//
// The commands share the rest:
//
//	main.go       the start, and the exit codes
//	host.go       what the commands use of their host, which tests replace
//	commandline*  the tree of commands, flags with one dash or two, and suggestions
//	client*       reaching a node through its admin API, or a cluster as an observer
//	output*       texts for people and JSON
//	internal/cli  what the packages below internal need, too
package main
