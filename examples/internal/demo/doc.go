// Package demo runs five members of the example workers in one process, for the examples udp, quic and tcp. Their values
// spread, one leaves and one crashes. It also starts and stops the members of other examples that have several in one process.
package demo
