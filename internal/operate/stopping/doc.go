// Package stopping shuts a node down when an operator asks for it, with a signal or through the admin API.
//
// It only divides up the timeout. The work is done by the shutdown steps that libraries have registered with the node.
package stopping
