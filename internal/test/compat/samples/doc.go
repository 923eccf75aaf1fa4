// Package samples records messages with all their fields set, and checks that later code reads and writes them alike.
// It is apart from package compat so that the other modules need no protobuf library for that one.
package samples
