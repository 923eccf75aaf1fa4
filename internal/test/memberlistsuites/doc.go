// Command memberlistsuites runs the unchanged tests of serf, Alertmanager and dskit on the
// bridge hearsaymemberlist. Run it in the root of the repository:
//
//	make memberlist-suites
//	make memberlist-suites FLAGS='-only serf/serf -on plain,alone -run TestSerf_Join -count 5'
//
// Each folder below this one is a module that requires one of these projects, with plain
// memberlist. For the bridge, the command adds the replace directives of the manual to a
// temporary copy of its go.mod. It compiles the bridge with counters of coverage, which prove
// that the tests have called its Create.
//
// The command fails if a test does not pass and has no entry in suites.go. It repeats no
// test. To see whether a test also fails without the bridge, add "plain" to the flag -on.
//
// On Linux each run has its own network namespace, which is not connected to any network.
// That needs the commands unshare and ip, and root or user namespaces.
package main
