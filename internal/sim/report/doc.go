// Package report runs many scenarios, writes their results to a Markdown page, and checks them against
// pass criteria (see [Bar]).
//
// Each run produces a [Row], which is saved in a file, so that an interrupted report can resume.
//
// The simulator's own performance targets are in the section "Simulator speed".
// It misses the target of 300 swarm runs a minute on two cores, because it checks every rule after every step.
package report
