package sim

import (
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"hash/fnv"
	"io"
	"log/slog"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim/fingerprint"
	"github.com/hearsay-gossip/hearsay/membership"
)

// Log is the event log of a run, with one line per event. Its hash covers every
// line. The lines of datagrams exist only with CheckEveryStep, and are written only
// with Options.Packets. Equal options give equal logs.
type Log struct {
	to      io.Writer
	packets bool
	digest  hash.Hash
	lines   uint64
	line    []byte
	err     error
	// recent has the last lines that are no datagrams. The oldest is at next, if all are used.
	recent [recentLines][]byte
	next   int
	// fingerprint covers events and all datagrams. It leaves out what nodes log, which may be reworded or name a temporary file.
	fingerprint fingerprint.Hash
}

// recentLines is the number of lines that a failure shows.
const recentLines = 20

func newLog(to io.Writer, packets bool) *Log {
	return &Log{to: to, packets: packets, digest: sha256.New()}
}

// begin starts a line with the time and the subject, a node ID or a word.
func (l *Log) begin(now membership.Instant, subject string) *Log {
	l.line = appendSeconds(l.line[:0], time.Duration(now))
	l.line = append(l.line, ' ')
	l.line = append(l.line, subject...)
	return l
}

// appendSeconds appends a time in seconds, with nine decimals.
func appendSeconds(dst []byte, d time.Duration) []byte {
	dst = strconv.AppendInt(dst, int64(d/time.Second), 10)
	fraction := strconv.Itoa(int(d%time.Second) + int(time.Second))
	dst = append(dst, '.')
	return append(dst, fraction[1:]...)
}

func (l *Log) word(s string) *Log {
	l.line = append(append(l.line, ' '), s...)
	return l
}

func (l *Log) number(name string, x uint64) *Log {
	l.line = append(append(append(l.line, ' '), name...), '=')
	l.line = strconv.AppendUint(l.line, x, 10)
	return l
}

func (l *Log) hex(name string, x uint64) *Log {
	l.line = append(append(append(l.line, ' '), name...), '=')
	l.line = strconv.AppendUint(l.line, x, 16)
	return l
}

// end finishes the line of an event and writes it.
func (l *Log) end() {
	l.fingerprint.Add(0, l.line) // the line begins with its time
	l.endText()
}

// endText finishes a line for people and writes it.
func (l *Log) endText() {
	l.recent[l.next] = append(l.recent[l.next][:0], l.line...)
	l.next = (l.next + 1) % recentLines
	l.finish(l.to != nil)
}

// Recent returns the last lines that are no datagrams, the oldest first, without line ends.
func (l *Log) Recent() []string {
	var lines []string
	for i := range recentLines {
		if line := l.recent[(l.next+i)%recentLines]; len(line) > 0 {
			lines = append(lines, string(line))
		}
	}
	return lines
}

// endPacket finishes the line of a datagram.
func (l *Log) endPacket() { l.finish(l.to != nil && l.packets) }

func (l *Log) finish(write bool) {
	l.line = append(l.line, '\n')
	l.lines++
	l.digest.Write(l.line)
	if write && l.err == nil {
		_, l.err = l.to.Write(l.line)
	}
}

// Hash returns the SHA-256 of all lines so far, in hexadecimal.
func (l *Log) Hash() string { return hex.EncodeToString(l.digest.Sum(nil)) }

// Lines returns the number of lines so far, including those that were not written.
func (l *Log) Lines() uint64 { return l.lines }

// Err returns the first error of the writer. The hash stays correct after an error.
func (l *Log) Err() error { return l.err }

// packet logs a sent datagram.
func (l *Log) packet(now membership.Instant, node string, target netip.AddrPort, encoded []byte) {
	l.begin(now, node)
	l.line = append(l.line, " sends "...)
	l.line = target.AppendTo(l.line)
	l.number("bytes", uint64(len(encoded))).hex("sum", sum64(encoded)).endPacket()
}

// sum64 returns the FNV-1a hash of b.
func sum64(b []byte) uint64 {
	h := fnv.New64a()
	h.Write(b)
	return h.Sum64()
}

// Logger returns a logger whose lines are part of the event log.
func (n *Node) Logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(logWriter{n}, &slog.HandlerOptions{ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey && len(groups) == 0 {
			return slog.Attr{} // it is real time
		}
		return a
	}}))
}

// logWriter adds the lines of a node to the event log.
type logWriter struct{ *Node }

// Write adds one line.
func (w logWriter) Write(line []byte) (int, error) {
	w.cluster.log.begin(w.cluster.now, w.id).word("logs").word(strings.TrimSpace(string(line))).endText()
	return len(line), nil
}
