package smallfile

import (
	"fmt"
	"os"
)

// SetAside adds a suffix to the name of a file, and a number if that name is in use, so that no content is lost.
func SetAside(path, suffix string) (name string, err error) {
	name = path + suffix
	for i := 2; ; i++ {
		if _, err := os.Lstat(name); err != nil {
			return name, os.Rename(path, name)
		}
		name = fmt.Sprintf("%s%s-%d", path, suffix, i)
	}
}
