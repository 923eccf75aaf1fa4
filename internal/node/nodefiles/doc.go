// Package nodefiles keeps the files with which a real node survives a restart.
//
//	datadir.go      the data directory
//	state.go        the state file: the node's generation, and what it knows of other members
//	state_open.go   claiming that file, and setting a damaged or foreign one aside
//	quarantines.go  the saved quarantines
package nodefiles
