// Package hearsaymemberlist migrates a running hashicorp/memberlist cluster to hearsay one node at a time:
//
//	list, err := hearsaymemberlist.Create(conf) // was memberlist.Create(conf)
//
// hearsay then takes over membership and Meta. An unmodified memberlist, called the original here, still carries the
// application's messages on the same port, and Config, Node, Keyring and the delegates remain its types.
// docs/migrate/memberlist.md explains how to perform, verify and roll back each step.
//
// To review the source, begin with standing.go, which says when the program is told of a join or a leave, and with
// admission.go, which says who gets in. docs/internals/formats.md has the formats.
package hearsaymemberlist

// The files:
//
//	standing                               when a join, leave, update or conflict is reported
//	roster, inbox                          the goroutine that applies these decisions
//	original, table, member                its facts from memberlist and from hearsay
//	inquiry, reprieve                      its facts from pings, and about stalled members
//	admission, addressbook, introduction   who gets in
//	join, strangers                        how a Join reaches hearsay
//	messages, port, sockets, conn, keys    how bytes travel
//
// The original keeps carrying the program's messages, because programs expect to send any size to any address, even after
// Leave. hearsay's calls do not support that.
//
// The original handles gossip, push/pull and pings for the members that it lists, and the bridge handles all others. Plain
// memberlist nodes therefore never receive bridge messages. The mode Alone merely stops the original from listing members,
// so a running node can leave that mode if a step of the migration was skipped.
//
// Gaps between the two member lists are repaired with a Join, which transfers all state. The whole cluster makes about one
// repair per probe interval, since an overloaded cluster would never recover if every node repaired every gap.
//
// A killed node may come back as plain memberlist, so the bridge confirms each of hearsay's deaths with a Ping. This adds up
// to one ProbeTimeout. A member that responds also survives the original's own verdict for a while, because the verdict on
// the old process can overtake the news of its return.
//
// Node IDs include the address, because serf resolves name conflicts by a vote that needs both processes running. A name
// moves to a new address once the old one is silent. The new process is pinged only if it is suspect or has lost the name
// before: pings from every member would overwhelm it during its Join.
