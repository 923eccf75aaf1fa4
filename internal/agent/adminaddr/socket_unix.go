//go:build unix

package adminaddr

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	osuser "os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// systemFolder is the folder of the socket of a system service.
const systemFolder = "/var/run/hearsay"

// temporaryPrefix and the ID of a user name that user's folder among the temporary files.
const temporaryPrefix = "hearsay-"

// usersSocket matches the end of the path of a socket in such a folder. Another user has chosen it, so it must be a plain word.
var usersSocket = regexp.MustCompile(`/` + temporaryPrefix + `\d+/[\w.:-]+$`)

// defaultAddress returns the address at which an agent serves its admin API, and at
// which the commands of the same user find it. The socket is in the folder system for
// root and for the owner of this folder. Other users have a folder for temporary files.
// XDG_RUNTIME_DIR has no effect, because it differs between the sessions of a user. With
// create, the folder exists afterwards.
func defaultAddress(system string, create bool) (string, error) {
	folder, user := system, os.Getuid()
	if user != 0 && !isOwner(folder, user) {
		folder = filepath.Join(os.TempDir(), temporaryPrefix+strconv.Itoa(user))
	}
	if create {
		if err := os.MkdirAll(folder, 0o700); err != nil {
			return "", err
		}
	}
	// Another user could serve a false admin API in a folder for temporary files.
	if _, err := os.Lstat(folder); user != 0 && !errors.Is(err, fs.ErrNotExist) && !isOwner(folder, user) {
		return "", fmt.Errorf("%s belongs to another user", folder)
	}
	return addressIn(folder), nil
}

// IsTemporary reports whether an address is in this user's folder among the temporary files.
func IsTemporary(address string) bool {
	return IsInDefaultFolder(address) && filepath.Dir(strings.TrimPrefix(address, "unix://")) != systemFolder
}

// OfOtherUsers returns, for root, the addresses of the sockets that users have among the temporary files. A command only names them,
// because any user can serve a false admin API there.
func OfOtherUsers() (addresses []string) {
	if os.Getuid() != 0 {
		return nil
	}
	paths, _ := filepath.Glob(filepath.Join(os.TempDir(), temporaryPrefix+"*", "*.sock")) // without them, the advice is only shorter
	for _, path := range paths {
		if found, err := os.Lstat(path); err == nil && found.Mode().Type() == fs.ModeSocket && usersSocket.MatchString(path) {
			addresses = append(addresses, "unix://"+path)
		}
	}
	return addresses
}

func isOwner(folder string, user int) bool {
	found, err := os.Lstat(folder)
	if err != nil || !found.IsDir() {
		return false
	}
	owner, ok := found.Sys().(*syscall.Stat_t)
	return ok && int(owner.Uid) == user
}

// sharedAddress returns the address of the system service if this user may connect to it, and has no agent at the own
// default address. Otherwise it returns own.
func sharedAddress(system, own string) string {
	shared := filepath.Join(system, "admin.sock")
	if _, err := os.Lstat(strings.TrimPrefix(own, "unix://")); err == nil || unix.Access(shared, unix.W_OK) != nil {
		return own
	}
	return "unix://" + shared
}

// LookupGroup returns the number of a group to which this process can give a file, or could if it also had the further groups.
func LookupGroup(name string, further ...int) (int, error) {
	number := name
	if found, err := osuser.LookupGroup(name); err == nil {
		number = found.Gid
	}
	parsed, err := strconv.ParseUint(number, 10, 31)
	if err != nil {
		return 0, fmt.Errorf("there is no group %q: create it, or give the number of a group", name)
	}
	own, _ := os.Getgroups() // without them, the check is only stricter
	isMember := slices.Contains(slices.Concat(own, further, []int{os.Getegid()}), int(parsed))
	if os.Geteuid() != 0 && !isMember {
		return 0, fmt.Errorf("this user is not in the group %q, and cannot give it a socket: add the user to the group", name)
	}
	return int(parsed), nil
}

// OpenDefaultFolder lets all users pass the agent's own folder, if a socket is in it. They can neither list nor change
// it, and each socket has its own rights.
func OpenDefaultFolder(address string) error {
	if !IsInDefaultFolder(address) {
		return nil
	}
	folder := filepath.Dir(strings.TrimPrefix(address, "unix://"))
	found, err := os.Stat(folder)
	if err != nil || found.Mode()&0o011 == 0o011 {
		return err
	}
	return os.Chmod(folder, found.Mode()|0o011)
}

// ClosedFolder returns a folder above a socket that its mode does not let a group pass, or "".
func ClosedFolder(address string, group int) string {
	path, isSocket := strings.CutPrefix(address, "unix://")
	if !isSocket || IsInDefaultFolder(address) {
		return ""
	}
	path, _ = filepath.Abs(path) // after an error, there is no folder to check
	for folder := filepath.Dir(path); folder != path; path, folder = folder, filepath.Dir(folder) {
		found, err := os.Stat(folder)
		if err != nil {
			continue // listening reports it
		}
		needed := fs.FileMode(0o001)
		if owner, ok := found.Sys().(*syscall.Stat_t); ok && int(owner.Gid) == group {
			needed = 0o010
		}
		if found.Mode()&needed == 0 {
			return folder
		}
	}
	return ""
}
