// Package hosts tests clusters of agents on hosts as people have them: with several networks,
// Debian's /etc/hosts, containers, firewalls and addresses that change. It contains only
// tests.
//
// Each host is a Linux network namespace with folders of its own. The tests run the command
// hearsay on them, unplug network cables, kill and stop processes, and drop datagrams. `make
// net-test` runs them. They need Linux, root and the commands ip and iptables. They change
// nothing outside of the namespaces and temporary folders that they create.
//
// The tests wait for events. Those that expect no suspicion or death accept one only if the
// machine has stalled for long enough just before it, and then log it.
package hosts
