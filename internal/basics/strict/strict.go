// Package strict marks the warnings that fail "hearsay agent -check -strict". All other warnings are only logged.
//
// Deployments use that command as a gate, so a configuration that has passed it must pass in every later release.
// Log a new warning with slog's Warn. TestStrictWarningsAreFrozen in internal/test/archtest refuses new callers of [Warn].
package strict

import (
	"context"
	"log/slog"
)

type markKey struct{}

// Warn logs a warning that fails a strict check. The mark is in the record's context, so the log does not show it.
func Warn(log *slog.Logger, message string, args ...any) {
	log.WarnContext(context.WithValue(context.Background(), markKey{}, true), message, args...)
}

// IsMarked reports whether the context that a slog.Handler has received comes from [Warn].
func IsMarked(ctx context.Context) bool { return ctx.Value(markKey{}) != nil }
