package messagejson

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testproto"
)

func TestEncodeRefusesOnlyWhatGeneratedCodeWould(t *testing.T) {
	fields := func(kind string) (text string) {
		for i := range 200 {
			text += fmt.Sprintf("%s f%d = %d;", kind, i, i+1)
		}
		return text
	}
	control := NewType(testproto.Control(t, `repeated int32 codes = 1 [(hearsay.v1.field).max_items = 1];
		Control inner = 2; repeated Flags flags = 3; repeated Blobs blobs = 4;
		message Flags {`+fields("bool")+`} message Blobs {`+fields("bytes")+`}`))
	many := "[" + strings.Repeat("{},", 7000) + "{}]"
	for text, want := range map[string]string{
		`{"codes":[1]}`:             "",
		`{"inner":{"codes":[1,2]}}`: "max_items",
		`{"flags":` + many + `}`:    "",
		`{"blobs":` + many + `}`:    "too many messages",
	} {
		_, err := control.Encode([]byte(text))
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.30s: the error is %v, want %q", text, err, want)
		}
	}
}
