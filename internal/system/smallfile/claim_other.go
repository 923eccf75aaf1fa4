//go:build !unix || aix || (solaris && !illumos)

package smallfile

import (
	"errors"
	"os"
)

func lockExclusive(*os.File) error { return errors.ErrUnsupported }
func lockShared(*os.File) error    { return errors.ErrUnsupported }
func unlock(*os.File) error        { return errors.ErrUnsupported }
