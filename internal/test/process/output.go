package process

import (
	"bytes"
	"io"
	"regexp"
	"strings"
	"sync"
)

// log collects the output of a process.
type log struct {
	mu   sync.Mutex
	text strings.Builder
	// searched is the length of the lines that find has passed.
	searched int
}

func (l *log) Write(text []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(text)
}

func (l *log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// find returns the first match in the whole lines that no earlier call has passed.
func (l *log) find(pattern *regexp.Regexp) (match string, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		line, _, isWhole := strings.Cut(l.text.String()[l.searched:], "\n")
		if !isWhole {
			return "", false
		}
		l.searched += len(line) + 1
		if pattern.MatchString(line) {
			return pattern.FindString(line), true
		}
	}
}

// Lines returns a Stdout or Stderr for one command, which calls handle with each line, including its newline. A last line
// without one arrives when the process ends. The first call can come before Start returns, and the last before Wait does.
func Lines(handle func(line string)) io.Writer { return &lineWriter{handle: handle} }

type lineWriter struct {
	handle func(line string)
	rest   []byte
}

func (w *lineWriter) Write(text []byte) (int, error) {
	w.rest = append(w.rest, text...)
	end := bytes.LastIndexByte(w.rest, '\n') + 1
	for line := range bytes.Lines(w.rest[:end]) {
		w.handle(string(line))
	}
	w.rest = w.rest[end:]
	return len(text), nil
}

// flushLines passes on the last line, if output comes from Lines.
func flushLines(output io.Writer) {
	if w, ok := output.(*lineWriter); ok && len(w.rest) > 0 {
		w.handle(string(w.rest))
		w.rest = nil
	}
}
