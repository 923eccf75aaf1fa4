package jobs

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
)

// This file has the value of a job's lock, from which each holder learns when the job is due. The value is a format in one byte,
// and the Unix time in nanoseconds in 8 bytes. A second time may follow.

const (
	// runFormat marks the time at which the last successful run began.
	runFormat = 1
	// originFormat marks the time from which a calendar counts before its first run.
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
	// doubtedSince is since when that time lies far in the future of the cluster time, or zero. That takes a majority of wrong clocks,
	// as in a cluster of one. A calendar counts from then, so that clocks which were ahead do not hold up the job. The time itself is
	// kept, because the present clocks may be the wrong ones.
	doubtedSince time.Time
}

// comparedWith returns the record with the doubt that a clock raises or ends.
func (r jobRecord) comparedWith(now time.Time) jobRecord {
	switch {
	case r.at.Sub(now) <= clockTolerance:
		r.doubtedSince = time.Time{}
	case r.doubtedSince.IsZero() || now.Before(r.doubtedSince):
		r.doubtedSince = now
	}
	return r
}

func (r jobRecord) encode() []byte {
	format := byte(originFormat)
	if r.isRun {
		format = runFormat
	}
	value := binary.BigEndian.AppendUint64([]byte{format}, uint64(r.at.UnixNano()))
	if r.doubtedSince.IsZero() {
		return value
	}
	return binary.BigEndian.AppendUint64(value, uint64(r.doubtedSince.UnixNano()))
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
	r := jobRecord{at: decodeTime(value[1:]), isRun: format == runFormat}
	if rest := value[1+8:]; len(rest) >= 8 {
		r.doubtedSince = decodeTime(rest)
	}
	return r
}

func decodeTime(b []byte) time.Time { return time.Unix(0, int64(binary.BigEndian.Uint64(b))) }

// record replaces the job's record, here and in the quorum.
func (j *job) record(tenure locks.Tenure, r jobRecord) {
	isNewRun := r.isRun && !r.at.Equal(j.last.at)
	j.last = r
	err := tenure.Write(tenure, r.encode())
	if err != nil && tenure.Remaining() > 0 { // a drain has ended the tenure, but waits for this function
		ctx, cancel := j.node.WithTimeout(context.Background(), lastWriteTimeout)
		defer cancel()
		err = tenure.Write(ctx, r.encode())
	}
	if err != nil && isNewRun { // anything else, the next holder records by itself
		j.node.Logger().Warn("the run of a job was not recorded, so it may be repeated", "job", j.name, "error", err)
	}
}
