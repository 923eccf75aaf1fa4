// Package largest measures the time and the memory for the largest files and messages that a node
// accepts. "make measure NAME=largest" runs it.
package largest
