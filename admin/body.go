package admin

import (
	"bytes"
	"context"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/exactjson"
	"github.com/hearsay-gossip/hearsay/internal/node/reportcalls"
)

// largeBodyBytes is the size of a body above which requests are served one at a time, because each takes several times that size in
// memory. Nothing reads the rest of a body while its request waits.
const largeBodyBytes = 1 << 20

// receive decodes the JSON object in the body of a request. The required
// content type protects against web pages: a browser asks the server for
// permission before it sends application/json.
//
// Unless it fails, the caller calls endTurn when it no longer needs the body.
func (h *handler) receive(w http.ResponseWriter, r *http.Request, maxBytes int64, body any) (endTurn func(), err error) {
	if contentType, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || contentType != "application/json" {
		return nil, newError(CodeContentType, "the Content-Type is %q: use application/json", r.Header.Get("Content-Type"))
	}
	switch body := body.(type) {
	case *callRequest:
		body.outlines = outlinesIn(r.Header)
	case *publishRequest:
		body.clientTimeout, _ = time.ParseDuration(r.Header.Get(timeoutHeader)) // 0 without the header
	case *reportcalls.Question:
		body.Timeout, _ = time.ParseDuration(r.Header.Get(timeoutHeader)) // likewise
	}
	input := &bodyReader{h: h, ctx: r.Context(), control: http.NewResponseController(w), body: http.MaxBytesReader(w, r.Body, maxBytes)}
	_ = input.control.SetReadDeadline(time.Now().Add(h.RequestTimeout))
	defer func() { _ = input.control.SetReadDeadline(time.Time{}) }()
	if err := decode(input, body); err != nil {
		input.endTurn()
		return nil, err
	}
	return input.endTurn, nil
}

// bodyReader reads the body of a request, and waits for its turn once that proves to be large.
type bodyReader struct {
	h   *handler
	ctx context.Context
	// control sets the deadline for reading.
	control *http.ResponseController
	body    io.Reader
	// size is the number of bytes so far.
	size int
	// hasTurn is true while the request has the token of handler.largeBody.
	hasTurn bool
}

// Read implements io.Reader.
func (b *bodyReader) Read(p []byte) (int, error) {
	if b.size > largeBodyBytes && !b.hasTurn {
		select {
		case b.h.largeBody <- struct{}{}:
			b.hasTurn = true
		case <-b.ctx.Done():
			return 0, errorOf(b.ctx.Err())
		}
		_ = b.control.SetReadDeadline(time.Now().Add(b.h.RequestTimeout)) // the wait is not the client's fault
	}
	n, err := b.body.Read(p)
	b.size += n
	return n, err
}

func (b *bodyReader) endTurn() {
	if b.hasTurn {
		<-b.h.largeBody
	}
}

// decode decodes one JSON object. It refuses unknown fields, data after the
// object, and text that is not UTF-8.
func decode(r io.Reader, body any) error {
	text, err := io.ReadAll(r)
	if tooLarge, isTooLarge := errors.AsType[*http.MaxBytesError](err); isTooLarge {
		return newError(CodeTooLarge, "the body has more than %d bytes", tooLarge.Limit)
	}
	if err == nil && !bytes.HasPrefix(bytes.TrimLeft(text, " \t\r\n"), []byte("{")) {
		err = errors.New("it is not a JSON object: send at least {}")
	}
	if err == nil {
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.DisallowUnknownFields()
		if err = decoder.Decode(body); err == nil {
			if _, err = decoder.Token(); errors.Is(err, io.EOF) {
				return checkText(body, exactjson.CanDecode(text))
			}
			err = errors.New("there is data after the object")
		}
	}
	if refusal, hasCode := errors.AsType[*Error](err); hasCode {
		return refusal
	}
	return newError(CodeBadRequest, "invalid body: %.1000v", inJSONTerms(err)) // it can quote megabytes
}

// checkText refuses a body whose text package json changes to U+FFFD. The output of a check is the exception: it is only shown to
// people, and a character that is cut in half must not make the check expire.
func checkText(body any, isUTF8 bool) error {
	switch body.(type) {
	case renewRequest, *renewRequest:
		return nil
	}
	if isUTF8 {
		return nil
	}
	return newError(CodeBadRequest, "the request has text that is not valid UTF-8: convert it, or send a binary payload as base64")
}

// inJSONTerms rewords an error of package json, which names Go's types and functions.
func inJSONTerms(err error) error {
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		problem := fmt.Sprintf("found a JSON %s: give %s", mismatch.Value, jsonTypeOf(mismatch.Type))
		if mismatch.Field == "" {
			return errors.New(problem)
		}
		path := strings.Split(mismatch.Field, ".") // it also has the names of embedded structs
		return fmt.Errorf("in %q: %s", path[len(path)-1], problem)
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("it ends within the object: check its quotes and brackets")
	}
	if field, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok {
		return fmt.Errorf("unknown field %s: openapi.yaml lists the fields of each request", field)
	}
	if strings.HasPrefix(err.Error(), "netip.ParsePrefix") {
		return errors.New(`the prefix is not a network: write it like "10.0.0.0/24"`)
	}
	return errors.New(messageOf(err))
}

// jsonTypeOf describes the JSON that decodes to a type.
func jsonTypeOf(t reflect.Type) string {
	switch t {
	case reflect.TypeFor[duration]():
		return `a duration, such as "10s"`
	case reflect.TypeFor[[]byte](), reflect.TypeFor[byte]():
		return "a string in base64"
	}
	if reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
		return "a string"
	}
	switch t.Kind() {
	case reflect.Pointer:
		return jsonTypeOf(t.Elem())
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Slice:
		return "an array"
	case reflect.Map, reflect.Struct:
		return "an object"
	case reflect.Int, reflect.Int32, reflect.Int64:
		return fmt.Sprintf("an integer of up to %d bits", t.Bits())
	case reflect.Uint, reflect.Uint32, reflect.Uint64:
		return fmt.Sprintf("an unsigned integer of up to %d bits", t.Bits())
	}
	return "a number"
}
