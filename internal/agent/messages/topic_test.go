package messages

import (
	"testing"
	"testing/fstest"
)

func TestSchemaHasTopics(t *testing.T) {
	const source = `syntax = "proto3"; import "hearsay/v1/annotations.proto";
		message Outer { message Inner { option (hearsay.v1.message).topic = "t"; } }`
	s, err := parse(fstest.MapFS{"a.proto": {Data: []byte(source)}})
	if err != nil || !s.Topic("t").IsTyped() || s.Topic("other").IsTyped() {
		t.Errorf("the topics are %v: %v", s.topics, err)
	}
	_, err = parse(fstest.MapFS{"a.proto": {Data: []byte(source + `message Second { option (hearsay.v1.message).topic = "t"; }`)}})
	requireError(t, err, "both declare")
}
