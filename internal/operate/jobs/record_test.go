package jobs

import (
	"testing"
	"time"
)

func TestFormatsOfAJobRecord(t *testing.T) {
	const nanoseconds = "\x01\x02\x03\x04\x05\x06\x07\x08"
	at := time.Unix(0, 0x0102030405060708)
	const doubt = "\x00\x00\x00\x00\x00\x00\x00\x09"
	for value, record := range map[string]jobRecord{
		"\x01" + nanoseconds:         {at: at, isRun: true},
		"\x02" + nanoseconds:         {at: at},
		"\x01" + nanoseconds + doubt: {at: at, isRun: true, doubtedSince: time.Unix(0, 9)},
	} {
		if got := string(record.encode()); got != value {
			t.Errorf("%v is encoded as %x, want %x", record, got, value)
		}
		if got := decodeJobRecord([]byte(value + "later")); got != record {
			t.Errorf("%x is decoded as %v, want %v", value, got, record)
		}
	}
	for _, value := range []string{"", "\x01short", "\x03" + nanoseconds} {
		if got := decodeJobRecord([]byte(value)); got != (jobRecord{}) {
			t.Errorf("%x is decoded as %v", value, got)
		}
	}
}
