package daemon

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/system/logqueue"
)

// openLog opens the log in the format of the command line.
func (a *Daemon) openLog() {
	if a.Logger != nil {
		a.log = logqueue.Wrap(a.Logger)
		return
	}
	options := &slog.HandlerOptions{Level: &a.level}
	a.isJSON.Store(a.LogFormat == "json")
	a.log = logqueue.Wrap(slog.New(formatSwitch{&a.isJSON, slog.NewTextHandler(a.Log, options), slog.NewJSONHandler(a.Log, options)}))
}

// configureLog applies the settings with which the agent starts. Later calls do nothing.
func (a *Daemon) configureLog(s settings.Process) {
	a.logConfigured.Do(func() {
		a.isJSON.Store(s.LogFormat == "json")
		a.level.Set(s.LogLevel)
	})
}

// closeLog flushes the log, and returns the agent's result in the user's words. A log in JSON gets the error too, because its
// reader could not parse a line of text.
func (a *Daemon) closeLog(result error) error {
	defer logqueue.Flush(a.log)
	result = a.Names.Reword(result)
	if result == nil || !a.isJSON.Load() {
		return result
	}
	a.log.Error(a.Command + ": " + result.Error())
	return markedError{result, ErrLogged}
}

// formatSwitch is a handler whose format can change.
type formatSwitch struct {
	isJSON     *atomic.Bool
	text, json slog.Handler
}

func (s formatSwitch) Enabled(ctx context.Context, level slog.Level) bool {
	return s.text.Enabled(ctx, level)
}

func (s formatSwitch) Handle(ctx context.Context, r slog.Record) error {
	if s.isJSON.Load() {
		return s.json.Handle(ctx, r)
	}
	return s.text.Handle(ctx, r)
}

func (s formatSwitch) WithAttrs(attrs []slog.Attr) slog.Handler {
	return formatSwitch{s.isJSON, s.text.WithAttrs(attrs), s.json.WithAttrs(attrs)}
}

func (s formatSwitch) WithGroup(name string) slog.Handler {
	return formatSwitch{s.isJSON, s.text.WithGroup(name), s.json.WithGroup(name)}
}
