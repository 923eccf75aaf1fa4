package adminaddr

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Variable is the environment variable with the default of -admin.
const Variable = "HEARSAY_ADMIN"

// Default returns the address at which an agent of this user listens. With create, its folder exists afterwards.
func Default(create bool) (string, error) {
	address, err := defaultAddress(systemFolder, create)
	if err != nil {
		return "", fmt.Errorf("-admin has no default here: %w; name a socket in a directory of this user, with "+
			"-admin unix://DIRECTORY/admin.sock, or give a unit of systemd RuntimeDirectory=hearsay, or a container a volume at /tmp", err)
	}
	return address, nil
}

// addressIn returns the default address, given its folder.
func addressIn(folder string) string {
	return "unix://" + filepath.ToSlash(filepath.Join(folder, "admin.sock"))
}

// folderInAppData returns the folder of the default socket on Windows, given the user's %LocalAppData%. Files have no modes there, but
// inherit the rights of that directory, which admit only the user and administrators. The result has slashes, as addresses do.
func folderInAppData(appData string) string {
	return strings.TrimRight(strings.ReplaceAll(appData, `\`, "/"), "/") + "/hearsay"
}

// IsInDefaultFolder reports whether an address is a socket beside the default one, in the folder that the agent makes.
func IsInDefaultFolder(address string) bool {
	usual, err := defaultAddress(systemFolder, false)
	return err == nil && filepath.Dir(usual) == filepath.Dir(address)
}

// Find returns the address at which a command looks for the agent. flag is the value of -admin.
func Find(flag string) (string, error) {
	if address := cmp.Or(flag, os.Getenv(Variable)); address != "" {
		return address, nil
	}
	own, err := Default(false)
	if err != nil {
		return "", err
	}
	return sharedAddress(systemFolder, own), nil
}

// Source names the origin of an address, for error messages.
func Source(address string) string {
	if address == os.Getenv(Variable) {
		return Variable
	}
	return "-admin"
}
