// Package methods connects the handlers and the waiting calls of an application to a coordinator. Real and
// simulated nodes share it, and differ only in how they wait and how they run a handler.
package methods
