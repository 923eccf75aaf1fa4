// Package stopping has the one planned stop of the agent, of a service of package app, and of its simulation. An operator asks for
// it with a signal or through the admin API.
//
// It only orders the phases, and divides up the timeout. The work is done by the steps that libraries have registered with the node,
// and by the [Service].
//
//	stopping.go  the phases, and their times
//	request.go   who runs a stop that the admin API asks for, and with which timeout
package stopping
