//go:build !unix

package adminaddr

import (
	"errors"
	"os"
)

// systemFolder has no effect on this system.
const systemFolder = ""

// defaultAddress returns the address at which an agent serves its admin API, and at which the commands of the same user find it. With
// create, its folder exists afterwards.
func defaultAddress(_ string, create bool) (string, error) {
	appData, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	folder := folderInAppData(appData)
	if create {
		if err := os.MkdirAll(folder, 0o700); err != nil {
			return "", err
		}
	}
	return addressIn(folder), nil
}

// LookupGroup always fails.
func LookupGroup(string, ...int) (int, error) {
	return 0, errors.New("sockets have no groups on this system: remove the setting")
}

func sharedAddress(_, own string) string { return own }

// IsTemporary is false, because each user has a lasting folder.
func IsTemporary(string) bool { return false }

// OfOtherUsers returns nothing, because their folders are closed.
func OfOtherUsers() []string { return nil }

// OpenDefaultFolder does nothing.
func OpenDefaultFolder(string) error { return nil }

// ClosedFolder returns "", because folders have no modes on this system.
func ClosedFolder(string, int) string { return "" }
