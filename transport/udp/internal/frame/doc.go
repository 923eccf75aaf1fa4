// Package frame converts an encoded envelope to a datagram and back. A datagram
// is either sealed, which means encrypted and authenticated with a key of the
// cluster, or in plaintext. docs/internals/formats.md describes both formats byte by byte.
package frame
