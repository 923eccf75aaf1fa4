//go:build !unix

package main

import "errors"

// systemFolder has no effect on this system.
const systemFolder = ""

// defaultAddress returns the address at which an agent serves its admin API, and at
// which the commands find it. File modes do not protect a socket on this system.
func defaultAddress(string, bool) (string, error) { return "tcp://127.0.0.1:7946", nil }

func lookupGroup(string) (int, error) {
	return 0, errors.New("sockets have no groups on this system: remove the setting")
}

// This system has no default folder, and its folders have no modes.

func sharedAddress(_, own string) string { return own }
func isInDefaultFolder(string) bool      { return false }
func openDefaultFolder(string) error     { return nil }
func closedFolder(string, int) string    { return "" }
