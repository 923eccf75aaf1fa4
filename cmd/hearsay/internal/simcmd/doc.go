// Package simcmd is the command "hearsay sim".
//
//	command.go   the flags, and the list of scenarios
//	batch.go     runs of one scenario with several seeds
//	report.go    the benchmark report, and frozen results
//	progress.go  the progress bar
package simcmd
