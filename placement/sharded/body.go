package sharded

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
)

// content is the body of a request as it travels between members.
type content struct {
	body []byte
	// isParsedForm: middleware has consumed the body as a form, and body is that form, encoded again.
	isParsedForm bool
}

const bodyRemedy = "let it put the bytes back into Request.Body, or move it inside Service.Handler"

// readContent is readBody for a request that has passed middleware, which may have read from the body. Unless that has left a
// form, the request is refused. So is one for a key of this member, so that a test with a single node shows the mistake.
func (h *web) readContent(r *http.Request, limit int, room *gate) (c content, free func(), problem *answer) {
	before := progressOf(r)
	body, free, problem := h.readBody(r, limit, room)
	switch {
	case problem != nil:
		return content{}, nil, problem
	case before == begun || !seemsWhole(r, body):
		free()
		return h.readForm(r, limit, room)
	case before == unknownProgress && lacksAnnouncedContent(r, body):
		free()
		return content{}, nil, errorAnswer(http.StatusLengthRequired, "the request has a Content-Type, but neither content nor a length, "+
			"and nothing was done: send Content-Length: 0. If middleware on %s has read the body, %s", h.s.node.ID(), bodyRemedy)
	}
	return content{body: body}, free, nil
}

// readForm is readContent for a request whose body middleware has read.
func (h *web) readForm(r *http.Request, limit int, room *gate) (c content, free func(), problem *answer) {
	form, err := encodeForm(r)
	if err != nil {
		return content{}, nil, errorAnswer(http.StatusInternalServerError,
			"middleware on %s has read the body of the request (%v), and nothing was done: %s", h.s.node.ID(), err, bodyRemedy)
	}
	defer form.Close()
	again := *r
	again.Body, again.ContentLength = form, -1
	body, free, problem := h.readBody(&again, limit, room)
	return content{body, true}, free, problem
}

// seemsWhole reports whether what was left of a body fits its length, or else the form that middleware has parsed.
func seemsWhole(r *http.Request, left []byte) bool {
	switch {
	case r.ContentLength > 0:
		return int64(len(left)) == r.ContentLength
	case r.MultipartForm != nil:
		return bytes.Contains(left, []byte("--"+boundaryOf(r)))
	}
	return len(left) > 0 || len(r.PostForm) == 0 || r.Body == http.NoBody
}

// lacksAnnouncedContent reports whether a client has given the type of a body, but not its length, and nothing is left of it.
func lacksAnnouncedContent(r *http.Request, left []byte) bool {
	return r.ContentLength < 0 && len(left) == 0 && r.Header["Content-Type"] != nil && r.Header[proofHeader] == nil
}

// progress says whether a body without a length has been read from.
type progress int

const (
	unknownProgress progress = iota
	unread
	begun
)

// progressOf returns the progress of a chunked body of HTTP/1. Package http has no function for that, and the rest of such a body
// looks like a whole one. So this looks at the state of its decoder, which is zero before the first read.
func progressOf(r *http.Request) progress {
	body := reflect.Indirect(reflect.ValueOf(r.Body))
	if r.ContentLength >= 0 || body.Kind() != reflect.Struct || body.Type().PkgPath() != "net/http" {
		return unknownProgress
	}
	source := body.FieldByName("src")
	if source.Kind() != reflect.Interface {
		return unknownProgress
	}
	decoder := reflect.Indirect(source.Elem())
	if decoder.Kind() != reflect.Struct {
		return unknownProgress
	}
	// They are set within a chunk, at its end, and after it.
	for _, name := range []string{"n", "checkEnd", "buf"} {
		switch field := decoder.FieldByName(name); {
		case !field.IsValid():
			return unknownProgress
		case !field.IsZero():
			return begun
		}
	}
	return unread
}

func boundaryOf(r *http.Request) string {
	_, parameters, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	return parameters["boundary"]
}

// encodeForm returns a body for the form that middleware has parsed. Parsing and encoding it again gives the same bytes, so
// its proof stays valid behind the middleware of the holder.
func encodeForm(r *http.Request) (io.ReadCloser, error) {
	switch form := r.MultipartForm; {
	case form != nil && len(form.Value)+len(form.File) > 0:
		return encodeMultipart(form, boundaryOf(r))
	case form == nil && len(r.PostForm) > 0:
		return io.NopCloser(strings.NewReader(r.PostForm.Encode())), nil
	}
	return nil, errors.New("it is not a valid form")
}

// multipartBody is an encoded form. It reads its files only when it gets to them, because they can exceed each limit.
type multipartBody struct {
	io.Reader
	files []multipart.File
}

// Close closes the files.
func (b *multipartBody) Close() error {
	for _, file := range b.files {
		_ = file.Close() // it was only read
	}
	return nil
}

func encodeMultipart(form *multipart.Form, boundary string) (io.ReadCloser, error) {
	var text bytes.Buffer // so no write fails
	w := multipart.NewWriter(&text)
	if err := w.SetBoundary(boundary); err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(form.Value)) {
		for _, value := range form.Value[name] {
			_ = w.WriteField(name, value)
		}
	}
	body := &multipartBody{}
	var pieces []io.Reader
	for _, name := range slices.Sorted(maps.Keys(form.File)) {
		for _, header := range form.File[name] {
			file, err := header.Open()
			if err != nil {
				return nil, errors.Join(err, body.Close())
			}
			body.files = append(body.files, file)
			_, _ = w.CreatePart(header.Header)
			pieces = append(pieces, strings.NewReader(text.String()), file)
			text.Reset()
		}
	}
	_ = w.Close()
	body.Reader = io.MultiReader(append(pieces, &text)...)
	return body, nil
}

var errConsumed = errors.New("the handler reads the body, which middleware has consumed as a form: " + bodyRemedy)

// consumedBody is the body that a handler gets with a parsed form. The form does not have the bytes of the client.
type consumedBody struct{ isMissed atomic.Bool }

// Read implements io.Reader.
func (b *consumedBody) Read([]byte) (int, error) {
	b.isMissed.Store(true)
	return 0, errConsumed
}

// Close implements io.Closer.
func (*consumedBody) Close() error { return nil }
