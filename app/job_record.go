package app

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
)

// This file has the value of a job's lock, from which each holder learns when the job is due. The value is a format in one byte,
// and the Unix time in nanoseconds in 8 bytes.

const (
	// runFormat marks the time at which the last successful run began.
	runFormat = 1
	// originFormat marks the time from which a calendar counts before its first run. Release 0.5 knows only runFormat, and takes any
	// other value for a new job.
	originFormat = 2
	// lastWriteTimeout is how long a member that stops tries to write a record.
	lastWriteTimeout = 2 * time.Second
)

// jobRecord is what the cluster remembers of a job. The zero value stands for a new job.
type jobRecord struct {
	// at is the time up to which nothing is due any more.
	at time.Time
	// isRun is true if a successful run began at that time.
	isRun bool
}

func (r jobRecord) encode() []byte {
	format := byte(originFormat)
	if r.isRun {
		format = runFormat
	}
	return binary.BigEndian.AppendUint64([]byte{format}, uint64(r.at.UnixNano()))
}

// decodeJobRecord returns the zero record if the value is empty or has an unknown format.
func decodeJobRecord(value []byte) jobRecord {
	if len(value) < 1+8 {
		return jobRecord{}
	}
	format := value[0]
	if format != runFormat && format != originFormat {
		return jobRecord{}
	}
	return jobRecord{at: time.Unix(0, int64(binary.BigEndian.Uint64(value[1:]))), isRun: format == runFormat}
}

// record replaces the job's record, here and in the quorum.
func (j *job) record(term locks.Term, r jobRecord) {
	j.last = r
	err := term.Write(term, r.encode())
	if err != nil && term.Remaining() > 0 { // a drain has ended the term, but waits for this function
		ctx, cancel := j.app.WithTimeout(context.Background(), lastWriteTimeout)
		defer cancel()
		err = term.Write(ctx, r.encode())
	}
	if err != nil && r.isRun { // without an origin, the next holder records its own
		j.app.Logger().Warn("the run of a job was not recorded, so it may be repeated", "job", j.name, "error", err)
	}
}
