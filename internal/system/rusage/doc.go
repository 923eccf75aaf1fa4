// Package rusage measures the CPU time and the memory of the process, for
// benchmarks and reports.
package rusage
