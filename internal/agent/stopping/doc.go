// Package stopping has the stop of a node that an operator requests, with a signal or through the admin API.
//
// It only divides the time. What has to be done is in the steps that libraries have registered with the node.
package stopping
