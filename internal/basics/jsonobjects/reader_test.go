package jsonobjects

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

// transcript returns each object with its line, and then the error, if any.
func transcript(file io.Reader) string {
	var all []string
	for r := NewReader(file, 40); ; {
		object, err := r.Next()
		if err == io.EOF {
			return strings.Join(all, " ")
		}
		if err != nil {
			return strings.Join(append(all, fmt.Sprintf("%d:%v", r.Line(), err)), " ")
		}
		all = append(all, fmt.Sprintf("%d:%s=%s", r.Line(), object.Text, object.Fields["a"]))
	}
}

func TestObjectsAndErrorsHaveTheirLines(t *testing.T) {
	for file, want := range map[string]string{
		"":                                     "",
		" [\n] ":                               "",
		"\n{}{\"a\": {\"b\":\n1}}\r\n\r\n{}\n": "2:{}= 2:{\"a\": {\"b\":\n1}}={\"b\":\n1} 5:{}=",
		"[{},\n {}\n,\n\n{}]":                  "1:{}= 2:{}= 5:{}=",
		"\xff\xfe{\x00}\x00":                   "1:{}=",
		strings.Repeat("{}", 30):               strings.Repeat(" 1:{}=", 30)[1:],
		"[{}\n{}]":                             "1:{}= 2:a comma is missing…",
		"[{},\n]":                              "1:{}= 2:a comma or bracket is misplaced…",
		"{},\n{}":                              "1:{}= 1:a comma or bracket is misplaced…",
		"[,{}]":                                "1:a comma…",
		"[]\n{}":                               "2:more follows…",
		"[]\n\"":                               "2:more follows…",
		"{}\n[{}]":                             "1:{}= 2:" + ErrNoObject.Error() + "…",
		"[{},\n1]":                             "1:{}= 2:" + ErrNoObject.Error() + "…",
		"key,value":                            "1:" + ErrNoObject.Error() + "…",
		"[{},":                                 "1:{}= 1:" + ErrTruncated.Error(),
		"\n{\"a\":\"\xc3":                      "2:" + ErrTruncated.Error(),
		"\n{\"a\":[1,\n\n2 3]}":                "2:the object is not closed, or line 4 is not JSON…",
		`{"a":1,}`:                             "1:the object is not JSON…",
		`{"a":1]`:                              "1:the object is not JSON…",
		`{"a":1,"\u0061":2}`:                   `1:"a" is given twice…`,
		"{\"\xe4\":1}":                         "1:" + ErrNotUTF8.Error(),
		`{"a":"\ud800"}`:                       "1:" + ErrNotUTF8.Error(),
		`{"a":"` + strings.Repeat("x", 40):     "1:" + ErrTooLarge.Error(),
		"{}\n\x00":                             "1:{}= 2:the text has a zero byte…",
	} {
		for _, r := range []io.Reader{strings.NewReader(file), iotest.OneByteReader(strings.NewReader(file))} {
			start, isPrefix := strings.CutSuffix(want, "…")
			got := transcript(r)
			if isPrefix && strings.HasPrefix(got, start) {
				continue
			}
			if got != want {
				t.Errorf("%q: %q, want %q", file, got, want)
			}
		}
	}
}
