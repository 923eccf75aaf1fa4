// Package handshakes limits the incoming handshakes of a transport, so that strangers cannot keep members out.
package handshakes
