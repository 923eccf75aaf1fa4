// Package compat checks the two promises of docs/reference/compatibility.md: stored data of every release opens whole, and the
// programs, scripts and clusters of the previous release keep working.
//
// A test describes the names of its package from the running code, such as flags, settings and metrics. Check compares them with
// those of the previous release:
//
//	compat.Check(t, compat.Names{"hearsay agent -join": "value"})
//
// # Differences
//
// An addition passes. Any other difference needs an upgrade step in the changelog, from which the check quotes some words:
//
//	a name      has a line in testdata/changed.names of its package
//	a script    asks the function "changed" of testdata/scripts/lib.sh for its result
//	a program   gets a patch in testdata/COMMIT; they apply in the order of their names
//
// # Records
//
// A release is named by its commit, and the code of that commit has written all its records. These hold stored data, so they
// stay for good, and never change:
//
//	testdata/stored.COMMIT.*         in other packages: stored messages, data directories and exports
//	testdata/COMMIT/files            configuration, keys, certificates, a revocation list and the state file of a node
//	testdata/COMMIT/bans             the quarantine file of a node, and its copies of the revocation list
//	testdata/COMMIT/lock             the quorum files of three members, and a release of a lock that they have not confirmed
//	testdata/COMMIT/map              the quorum files and disk stores of three members with a map, and its export
//	testdata/COMMIT/agent            the cluster state, changes file and quorum file of an agent, and what it printed
//	testdata/COMMIT/user/control.*   cluster state with each kind of field, and its backup
//	testdata/COMMIT/user/disks.json  the durable stores of a sharded service
//	testdata/COMMIT/shards.formats   the notes in such stores
//
// Only the previous release has these:
//
//	testdata/released.names              in each package with a Check: its names
//	testdata/released.json               in each package with a protocol of its own: its messages
//	testdata/COMMIT/messages.json        a datagram for each part of an envelope, and the other messages
//	testdata/COMMIT/tcp.json             the same envelopes on a connection of the TCP transport, with its handshake
//	testdata/COMMIT/shards.formats       also the messages and proofs of package sharded
//	testdata/COMMIT/agent/answers.names  the fields in the answers of an agent
//	testdata/COMMIT/user                 the rest: the program of a user, with its schema and generated code
//
// TestMixedClusters builds the previous release from the history of git, and runs its processes beside those of today. Their
// programs are in testdata, such as the service of package app in testdata/service. The lines that an upgrade step changes are in
// a file with the build tag "previous", and in one without it. TestDeploymentsWithFaults uses that service and the same harness, with
// today's code alone. TestOperatorScripts runs the shell scripts in testdata/scripts with both.
// The script .ci/released-programs runs the programs of the release's manual.
//
// # Adding a release
//
//  1. Let the recorders cover what is new, and commit that. New flags, routes, metrics and parts of an envelope need nothing.
//     A new message outside the envelope belongs in encodedMessages or in the released_test.go of its package,
//     a new feature of the generator in testdata/user, a new setting in released*.yaml of internal/config, a new body in
//     released_test.go of package admin, a new file or route of the agent in agentfiles_test.go, and one of a service in
//     released_test.go of package app.
//  2. Run ".ci/compat record". It records HEAD in all modules. If the release precedes step 1,
//     do both on a branch that begins at the release, and give its commit as an argument.
//  3. Name the commit in release_test.go and in .ci/common. From the folder of the release before it, delete what only the previous
//     release has, and the patches. Remove the uses of "changed" from the scripts, the files with the build tag "previous", and the
//     scenarios of upgrade steps.
package compat
