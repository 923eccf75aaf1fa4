//go:build !unix

package supervisor

import (
	"context"
	"errors"
	"io"
	"runtime"
)

var errUnsupported = errors.New("supervising a program needs Unix signals, which " + runtime.GOOS +
	" lacks: let the program hold the lock itself, with /v1/lock/acquire of the admin API")

// Job cannot be prepared on this system.
type Job struct{}

// Prepare always fails.
func Prepare([]string, io.Reader, io.Writer, io.Writer) (*Job, error) { return nil, errUnsupported }

// Run always fails.
func (*Job) Run(context.Context, []string, Renew) (Result, error) { return Result{}, errUnsupported }

// Close does nothing.
func (*Job) Close() {}

// Main always fails.
func Main([]string) error { return errUnsupported }
