package daemon

import (
	"errors"
	"fmt"
)

// The errors of Run and Check can match these. Their texts do not include them.
var (
	// ErrUsage means that the command line is invalid. It takes precedence over ErrConfig.
	ErrUsage = errors.New("invalid command line")
	// ErrConfig means that no start can succeed with this configuration.
	ErrConfig = errors.New("invalid configuration")
	// ErrLogged means that the log has the error already.
	ErrLogged = errors.New("logged")
)

// markedError also matches its mark.
type markedError struct {
	error
	mark error
}

func (e markedError) Unwrap() []error { return []error{e.error, e.mark} }

// Usagef returns an error that matches ErrUsage.
func Usagef(format string, args ...any) error {
	return markedError{fmt.Errorf(format, args...), ErrUsage}
}

// InvalidConfig makes an error match ErrConfig.
func InvalidConfig(err error) error { return markedError{err, ErrConfig} }
