package admin

import (
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/basics/exactjson"
)

func TestBodyIsRefusedIfDecodingWouldChangeItsText(t *testing.T) {
	for text, isValid := range map[string]bool{
		"é\ufffd": true, `\ufffd`: true, `\ud83d\uDE00`: true, `\\ud800`: true, `\n\\`: true,
		"\xe9": false, "\xed\xa0\x80": false, `\ud800`: false, `\\\udc00`: false, `\ude00\ud83d`: false, `\ud83d\u0041`: false,
	} {
		for field, body := range map[string]any{"name": new(acquireRequest), "text": new(publishRequest), "json": new(publishRequest)} {
			err := decode(strings.NewReader(`{"`+field+`":"`+text+`"}`), body)
			if isValid && err != nil || !isValid && !isCode(err, CodeBadRequest) {
				t.Errorf("%q in %s: %v", text, field, err)
			}
		}
		if err := decode(strings.NewReader(`{"output":"`+text+`"}`), new(renewRequest)); err != nil {
			t.Errorf("a check with the output %q is not renewed: %v", text, err)
		}
	}
}

func TestClientSendsNoChangedText(t *testing.T) {
	for _, body := range []any{
		&acquireRequest{Name: "\xff"}, joinRequest{[]string{"a", "\xff"}}, map[string]*string{"\xff": nil},
		kvWrite{kvValue: kvValue{Text: new(exactjson.Text("\xff"))}},
	} {
		if err := new(Client).post(t.Context(), "/", body, nil); !isCode(err, CodeBadRequest) {
			t.Errorf("%+v: %v", body, err)
		}
	}
}
