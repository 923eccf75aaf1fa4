// Package compat checks that an upgrade breaks neither programs of users nor their data.
//
// Names that a release has, such as functions, flags, settings and metrics, must still exist and
// mean the same. A test describes the names of its package from the running code, and Check compares
// them with the released ones:
//
//	compat.Check(t, compat.Names{"hearsay agent -join": "value"})
//
// An addition passes. CONTRIBUTING.md has the promises and the steps to change a name.
//
// # Records
//
// A release is named by its commit, and the code of that commit has written all its records:
//
//	testdata/released.COMMIT.names   in each package with a Check: the names that it added or changed
//	testdata/released.COMMIT.json    in packages quorum, sharded, mapcalls and topic: their internal messages
//	testdata/released.COMMIT.data    in package app: the data directories of a cluster of one, and of three members
//	testdata/COMMIT/files            configuration, keys, certificates, a revocation list and the state file of a node
//	testdata/COMMIT/bans             the quarantine file of a node, and its copies of the revocation list
//	testdata/COMMIT/lock             the quorum files of three members, and a release of a lock that they have not confirmed
//	testdata/COMMIT/messages.json    a datagram for each part of an envelope, and the other messages
//	testdata/COMMIT/tcp.json         the same envelopes on a connection of the TCP transport, with its handshake
//	testdata/COMMIT/shards.json      the HTTP requests of package sharded, in its version 1
//	testdata/COMMIT/shards.formats   the messages, proofs and notes of its version 2
//	testdata/COMMIT/map              the quorum files and disk stores of three members with a map, and its export
//	testdata/COMMIT/agent            the cluster state, changes file and quorum file of an agent, and its answers
//	testdata/COMMIT/user             the program of a user, with its generated code, cluster state, backup and durable shards
//
// The tests of this package check each release that has a folder. TestMixedClusters builds these
// commits from the history of git, and runs their processes beside those of today. Their programs are in testdata,
// such as the service of package app in testdata/service.
// TestDeploymentsWithFaults uses that service and the same harness, with today's code alone.
// TestOperatorScripts runs the shell scripts in testdata/scripts with each of them, and requires the same results.
// The script .ci/released-examples runs the tests of their examples, after testdata/COMMIT/examples.patch if there is one.
//
// # Adding a release
//
//  1. Let the recorders cover what is new, and commit that. New exported names, flags, routes,
//     metrics and parts of an envelope need nothing. A new message outside the envelope belongs in
//     encodedMessages or in releasedMessages of its package,
//     a new feature of the generator in testdata/user, a new setting in
//     released*.yaml of internal/config, a new body in released_test.go of package admin, a new
//     file or route of the agent in agentfiles_test.go, and one of a service in released_test.go of package app.
//  2. Run ".ci/compat record". It records HEAD in all modules. If the release precedes step 1,
//     do both on a branch that begins at the release, and name that with COMMIT=.
//  3. Commit the new files. They never change afterwards.
package compat
