package hearsaymemberlist

import (
	"cmp"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"strings"

	"github.com/hashicorp/memberlist"
)

// loggerOf returns the logger that the original would use.
func loggerOf(conf *memberlist.Config) *log.Logger {
	return cmp.Or(conf.Logger, log.New(cmp.Or(conf.LogOutput, io.Writer(os.Stderr)), "", log.LstdFlags))
}

// logf logs in the format of the original, from which programs read the level.
func (m *Memberlist) logf(level, format string, args ...any) {
	m.log.Printf("[%s] memberlist: hearsay: %s", level, fmt.Sprintf(format, args...))
}

// originalLogger returns the logger for the original. It omits the refusals by which the mode Alone works.
func (m *Memberlist) originalLogger() *log.Logger {
	filter := lineWriter(func(line string) {
		if !strings.Contains(line, errKeptByHearsay.Error()) {
			m.log.Print(line)
		}
	})
	return log.New(filter, "", 0)
}

// hearsayLogger returns a logger that passes hearsay's warnings to the program's log.
func (m *Memberlist) hearsayLogger() *slog.Logger {
	warn := lineWriter(func(line string) {
		_, text, _ := strings.Cut(line, " msg=")
		m.logf("WARN", "%s", text)
	})
	return slog.New(slog.NewTextHandler(warn, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// lineWriter receives the lines of a logger.
type lineWriter func(line string)

func (w lineWriter) Write(b []byte) (int, error) {
	w(string(b))
	return len(b), nil
}
