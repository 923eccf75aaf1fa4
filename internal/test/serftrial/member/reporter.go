package main

import (
	"bytes"
	"encoding/json"
	"io"
	"log"
	"strings"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/serftrial/control"
)

// flushDelay is how long a report waits in the buffer. So the parent process sleeps while news
// spreads, and does not compete with the members for a core.
const flushDelay = 400 * time.Millisecond

// reporter stamps reports with the time, and writes them in batches. It is safe for concurrent use.
type reporter struct {
	mu     sync.Mutex
	buffer bytes.Buffer
	to     io.Writer
}

func (r *reporter) report(report control.Report) {
	report.At = time.Now().UnixNano()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.buffer.Len() == 0 {
		time.AfterFunc(flushDelay, r.flush)
	}
	if err := json.NewEncoder(&r.buffer).Encode(report); err != nil {
		log.Fatal(err)
	}
}

func (r *reporter) flush() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, err := r.buffer.WriteTo(r.to); err != nil {
		log.Fatal(err)
	}
}

// Write reports one line of a logger. Like serf's agent, it drops those of the level DEBUG.
func (r *reporter) Write(line []byte) (int, error) {
	if !bytes.HasPrefix(line, []byte("[DEBUG]")) {
		r.report(control.Report{Kind: control.Logged, Text: strings.TrimSpace(string(line))})
	}
	return len(line), nil
}
