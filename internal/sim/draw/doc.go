// Package draw is the source of random faults for all checkers: their kinds, lengths and victims. A checker adds the faults of
// its own subject, and decides when they happen.
//
// Tests and users repeat a run by its seed, so a function must keep the numbers that it takes from its generator.
package draw
