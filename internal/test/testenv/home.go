package testenv

import (
	"os"
	"path/filepath"
	"strconv"
)

// A node on loopback without key settings keeps a key in its user's home. Tests and the processes that they start share one
// elsewhere, so that they neither read nor write the home of whoever runs them. .ci/common names the same folder.
func init() {
	if err := os.Setenv("XDG_STATE_HOME", filepath.Join(os.TempDir(), "hearsay-tests-"+strconv.Itoa(os.Geteuid()))); err != nil {
		panic(err)
	}
}
