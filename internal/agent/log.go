package agent

import (
	"log/slog"

	"github.com/hearsay-gossip/hearsay/internal/logqueue"
)

// openLog makes a.log write in a format.
func (a *agent) openLog(format string) {
	options := &slog.HandlerOptions{Level: &a.level}
	var handler slog.Handler = slog.NewTextHandler(a.Log, options)
	if a.LogFormat = format; format == "json" {
		handler = slog.NewJSONHandler(a.Log, options)
	}
	a.log = logqueue.Wrap(slog.New(handler))
}

// closeLog flushes the log, and returns the agent's result in the user's words. A log in JSON gets the error too, because its
// reader could not parse a line of text.
func (a *agent) closeLog(result error) error {
	defer logqueue.Flush(a.log)
	if result = a.Names.Reword(result); result == nil || a.LogFormat != "json" {
		return result
	}
	a.log.Error(a.Command + ": " + result.Error())
	return markedError{result, ErrLogged}
}
