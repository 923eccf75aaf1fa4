// Package stacks makes short-lived goroutines cheaper.
package stacks
