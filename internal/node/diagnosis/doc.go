// Package diagnosis turns the condition of a node or a cluster into findings: what is wrong, where, and what helps.
// Commands, the live page, the log and the metrics all show these findings. It has no I/O and no clock.
package diagnosis
