package program

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// A journal logs up to maxLogged runs, and as many waits and failures, in each logPeriod. Further ones have the debug level.
const (
	maxLogged = 10
	logPeriod = time.Minute
)

// Journal logs the runs of one handler. It is safe for concurrent use.
type Journal struct {
	log  *slog.Logger
	kind string
	now  func() time.Time
	// finding is the attribute of a failure. If it is empty, a log omits it.
	finding slog.Attr

	runs, waits, failures allowance
}

// NewJournal returns a journal whose messages begin with a kind, such as "event handler". finding is the kind of the
// finding that a failed run causes, or empty.
func NewJournal(log *slog.Logger, kind, finding string, now func() time.Time) *Journal {
	j := &Journal{log: log, kind: kind, now: now}
	if finding != "" {
		j.finding = slog.String("finding", finding)
	}
	return j
}

// Begin logs the start of a run, and returns the function that logs its end. Both take the attributes of package slog.
func (j *Journal) Begin(attributes ...any) (end func(_ Result, _ error, attributes ...any)) {
	ctx, began, log := context.Background(), j.now(), j.log.With(attributes...)
	level, omitted := j.runs.take(began, slog.LevelInfo)
	log.Log(ctx, level, j.kind+" running", omitted)
	return func(result Result, err error, attributes ...any) {
		log := log.With("duration", j.now().Sub(began).Round(time.Millisecond)).With(attributes...)
		if err != nil || log.Enabled(ctx, slog.LevelDebug) {
			log = log.With(textAttribute("output", result.OutputEnd), textAttribute("stderr", result.Errors))
		}
		if err == nil {
			log.Log(ctx, level, j.kind+" finished", "output_bytes", result.OutputSize)
			return
		}
		j.fail(log, err)
	}
}

// Queued logs that a run waits for a place.
func (j *Journal) Queued(attributes ...any) {
	level, omitted := j.waits.take(j.now(), slog.LevelInfo)
	j.log.With(attributes...).Log(context.Background(), level, j.kind+" queued", omitted)
}

// NotBegun logs a failure before the start of a run.
func (j *Journal) NotBegun(err error, attributes ...any) { j.fail(j.log.With(attributes...), err) }

func (j *Journal) fail(log *slog.Logger, err error) {
	level, omitted := j.failures.take(j.now(), slog.LevelWarn)
	log.Log(context.Background(), level, j.kind+" failed", "error", err, omitted, j.finding)
}

// textAttribute returns an attribute that a log omits if there is no output.
func textAttribute(key string, output []byte) slog.Attr {
	if len(output) == 0 {
		return slog.Attr{}
	}
	return slog.String(key, LastText(output, tailBytes))
}

// allowance counts the lines of one sort in the present period.
type allowance struct {
	mu              sync.Mutex
	since           time.Time
	logged, omitted int
}

// take returns the level of the next line, and the number of lines since the last one that had the usual level, if any.
func (a *allowance) take(now time.Time, usual slog.Level) (_ slog.Level, omitted slog.Attr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if now.Sub(a.since).Abs() >= logPeriod {
		a.since, a.logged = now, 0
	}
	if a.logged == maxLogged {
		a.omitted++
		return slog.LevelDebug, omitted
	}
	if a.omitted > 0 {
		omitted = slog.Int("omitted", a.omitted)
	}
	a.logged, a.omitted = a.logged+1, 0
	return usual, omitted
}
