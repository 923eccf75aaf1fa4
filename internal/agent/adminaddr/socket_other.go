//go:build !unix

package adminaddr

import "errors"

// systemFolder has no effect on this system.
const systemFolder = ""

// defaultAddress returns the address at which an agent serves its admin API, and at
// which the commands find it. File modes do not protect a socket on this system.
func defaultAddress(string, bool) (string, error) { return "tcp://127.0.0.1:7946", nil }

// LookupGroup always fails.
func LookupGroup(string, ...int) (int, error) {
	return 0, errors.New("sockets have no groups on this system: remove the setting")
}

func sharedAddress(_, own string) string { return own }

// IsTemporary is false, because the default address is a port.
func IsTemporary(string) bool { return false }

// OfOtherUsers returns nothing, because all users have the same default address.
func OfOtherUsers() []string { return nil }

// IsInDefaultFolder is false, because this system has no such folder.
func IsInDefaultFolder(string) bool { return false }

// OpenDefaultFolder does nothing.
func OpenDefaultFolder(string) error { return nil }

// ClosedFolder returns "", because folders have no modes on this system.
func ClosedFolder(string, int) string { return "" }
