package backupfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
	"unicode/utf16"
)

// released is format 1, which must always open.
const released = `{"format":"hearsay-backup","version":1,"id":"1f","time":"2030-01-01T00:00:00Z","maps":[{"map":"a","type":"T"},{"map":"","type":"U"}],"has_state":true}
{"map":"a","key":"kept","encoded":"MQ==","expires":"2030-03-17T17:46:40.000001Z"}
{"map":"a","key":"changed","encoded":"MQ=="}
{"map":"","key_base64":"/w=="}
{"map":"","key":"changed","encoded":"MQ=="}
{"map":"a","key":"","encoded":"MQ=="}
{"map":"a","key":"changed","encoded":"Mg==","amends":true}
{"map":"a","key":"","amends":true,"removed":true}
{"map":"","key":"changed","amends":true,"removed":true}
{"map":"","key":"changed","encoded":"Mw=="}
{"state":"follows"}
{"hearsay_backup":1}
{"total_entries":0}
{"crc32c":699173493}
`

const state = "{\"hearsay_backup\":1}\n{\"total_entries\":0}\n"

func TestWriterWritesTheFormat(t *testing.T) {
	var file strings.Builder
	header := Header{ID: "1f", Time: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC), Maps: []Map{{Name: "a", Type: "T"}, {Type: "U"}}, HasState: true}
	w, err := Begin(&file, header)
	r, openErr := Open(strings.NewReader(released))
	if err := errors.Join(err, openErr); err != nil {
		t.Fatal(err)
	}
	err = errors.Join(r.Each(w.Add), w.End(func(w io.Writer) error { _, err := io.WriteString(w, state); return err }))
	if file.String() != released || err != nil {
		t.Errorf("got %s%v", &file, err)
	}
}

// contentOf returns the records that count, and the state.
func contentOf(file string) (content string, _ error) {
	r, err := Open(strings.NewReader(file))
	if err != nil {
		return "", err
	}
	checked, err := r.Check(func(Record) error { return nil })
	if err != nil {
		return "", err
	}
	err = checked.Each(strings.NewReader(file), func(r Record) error {
		content += fmt.Sprintf("%s/%q=%s %d, ", r.Map, r.Key, r.Message, r.Expires)
		return nil
	})
	r, _ = Open(strings.NewReader(file))
	state, stateErr := io.ReadAll(r.State())
	return fmt.Sprint(content, checked.Keys, string(state)), errors.Join(err, stateErr)
}

func TestOnlyTheLastLineOfAKeyCountsHoweverTheFileWasSaved(t *testing.T) {
	windows := strings.ReplaceAll(released, "\n", "\r\n")
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(windows)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	const want = `a/"kept"=1 1900000000000001, /"\xff"= 0, a/"changed"=2 0, /"changed"=3 0, map[:2 a:2]` + state
	for _, file := range []string{released, "\ufeff" + windows, string(wide), strings.TrimSpace(released), released + "\n"} {
		if got, err := contentOf(file); got != want || err != nil || !Is(bufio.NewReader(strings.NewReader(file))) {
			t.Errorf("%.20q has %s, %v", file, got, err)
		}
	}
}

func TestEachLossOrChangeIsNoticed(t *testing.T) {
	for i := range len(released) - 1 {
		if _, err := contentOf(released[:i]); err == nil || i >= len(headerStart) && !errors.Is(err, ErrTruncated) && released[i-1] != '}' {
			t.Errorf("the first %d bytes give %v", i, err)
		}
		changed := []byte(released)
		changed[i] ^= 1
		if _, err := contentOf(string(changed)); err == nil {
			t.Errorf("a change of byte %d is not noticed", i)
		}
	}
	for line := range bytes.Lines([]byte(released)) {
		if _, err := contentOf(strings.Replace(released, string(line), "", 1)); err == nil {
			t.Errorf("the loss of %s is not noticed", line)
		}
	}
	if _, err := contentOf(released + released); err == nil {
		t.Error("two backups pass for one")
	}
}
