// Member is one process of a serf cluster, with serf's default settings for a LAN and with
// encryption. It knows nothing about the bridge: the module file decides what is below serf.
//
//	member NAME ADDRESS KEY
//
// It obeys the commands of package control, and exits at the end of its standard input.
package main
