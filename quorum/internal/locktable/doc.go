// Package locktable is the state machine that a quorum replicates: sessions, their locks, and the last token. It has no clock
// and no I/O, so equal commands give equal tables.
// [Table] has the argument for safety.
package locktable
