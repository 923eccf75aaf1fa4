// Package notation reads values as people and tools write them, in files, variables and flags alike. For a form that it
// refuses, its error has one that works.
//
//	durations   100ms, 1.5 s, 2 minutes, 1h 30m, 7d and PT5S, but not 5, 5M or 1,5s
//	sizes       1160, 64KiB, 1.5 MiB and 4Mi, but not 64MB or 64k
//	numbers     1000, 1_000 and 1e3, but not 1,000
//	fractions   0.05 and 5 %
//	switches    true, yes, on, 1 and their opposites
package notation
