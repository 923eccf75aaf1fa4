// Package mismatch logs peers that a node cannot communicate with because their
// configuration differs.
package mismatch
