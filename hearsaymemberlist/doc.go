// Package hearsaymemberlist moves a running cluster of hashicorp/memberlist to hearsay, node by node, and back:
//
//	list, err := hearsaymemberlist.Create(conf) // was memberlist.Create(conf)
//
// hearsay then decides who is a member, and spreads Meta. The unchanged memberlist, called the original here, carries
// the program's messages on the same port. Config, Node, Keyring and the delegates are still its types. README.md in this
// folder has the steps of the move, each with its check and its way back.
package hearsaymemberlist
