package httpserver

import (
	"log/slog"
	"net/http"
)

// A server logs when it cannot accept a connection, or when a handler panics. Those lines belong in the log of the node. The
// released functions that serve take only a handler, so the handler brings the logger.

// Logging is a handler that has a logger for its server.
type Logging interface {
	http.Handler
	// ServerLogger returns the logger, which is not nil.
	ServerLogger() *slog.Logger
}

// WithLogger returns a handler whose server logs to log.
func WithLogger(handler http.Handler, log *slog.Logger) Logging { return loggingHandler{handler, log} }

type loggingHandler struct {
	http.Handler
	log *slog.Logger
}

func (h loggingHandler) ServerLogger() *slog.Logger { return h.log }

// LoggerOf returns the logger of a handler, or the default one if it has none.
func LoggerOf(handler http.Handler) *slog.Logger {
	if logging, ok := handler.(Logging); ok {
		return logging.ServerLogger()
	}
	return slog.Default()
}
