package keyhttp

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/internal/node/httproutes"
)

// This file reads the body of an HTTP request into memory, so that the request can be forwarded and retried. The
// application's middleware runs first, and may have consumed some of the body. Forwarding the rest would silently store
// wrong data. So that is detected, and the request refused, unless the middleware has parsed a form, which can be encoded
// again.

// requestBody is the body of a request as it travels between members.
type requestBody struct {
	// body is the whole body.
	body []byte
	// isParsedForm is true if middleware has consumed the original as a form, and body is that form, encoded again.
	isParsedForm bool
}

const bodyRemedy = "let it put the bytes back into Request.Body, or move it inside Service.Handler"

// readContent is readBody with the checks for a consumed body. They also apply to requests that need no forwarding, so that
// a test with a single node shows the mistake.
func (a *Adapter) readContent(r *http.Request) (c requestBody, free func(), problem *response) {
	before, isCounted := httproutes.BytesRead(r)
	body, free, problem := a.readBody(r)
	after, _ := httproutes.BytesRead(r)
	// Middleware that has put its bytes back, or that decodes the body, gives another number of bytes than it takes.
	isRest := before > 0 && after-before == int64(len(body))
	switch {
	case problem != nil:
		return requestBody{}, nil, problem
	case isRest || !seemsWhole(r, body):
		free()
		return a.readForm(r)
	case !isCounted && lacksDeclaredContent(r, body):
		free()
		return requestBody{}, nil, errorResponse(http.StatusLengthRequired,
			"the request has a Content-Type, but neither content nor a length, "+
				"and nothing was done: send Content-Length: 0. If middleware on %s has read the body, %s", a.node.ID(), bodyRemedy)
	}
	return requestBody{body: body}, free, nil
}

// readForm is readContent for a request whose body middleware has read.
func (a *Adapter) readForm(r *http.Request) (c requestBody, free func(), problem *response) {
	form, err := encodeForm(r)
	if err != nil {
		return requestBody{}, nil, errorResponse(http.StatusInternalServerError,
			"middleware on %s has read the body of the request (%v), and nothing was done: %s", a.node.ID(), err, bodyRemedy)
	}
	defer form.Close()
	again := *r
	again.Body = form
	again.ContentLength = -1
	body, free, problem := a.readBody(&again)
	return requestBody{body, true}, free, problem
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

// lacksDeclaredContent reports whether a client has given the type of a body, but not its length, and nothing is left of it.
func lacksDeclaredContent(r *http.Request, left []byte) bool {
	return r.ContentLength < 0 && r.Header["Content-Type"] != nil && len(left) == 0
}

func boundaryOf(r *http.Request) string {
	_, parameters, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	return parameters["boundary"]
}

// encodeForm returns a body for the form that middleware has parsed.
func encodeForm(r *http.Request) (io.ReadCloser, error) {
	switch form := r.MultipartForm; {
	case form != nil && len(form.Value)+len(form.File) > 0:
		return encodeMultipart(form, boundaryOf(r))
	case form == nil && len(r.PostForm) > 0:
		return io.NopCloser(strings.NewReader(r.PostForm.Encode())), nil
	}
	return nil, errors.New("it is not a valid form")
}

// multipartBody is an encoded form. It streams the uploaded files, because they can be larger than the limit for a body.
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

// consumedBody is the body that a handler gets with a parsed form. Reading it fails, because the client's bytes are gone.
type consumedBody struct {
	// wasRead is true once the handler has tried to read.
	wasRead atomic.Bool
}

// Read implements io.Reader.
func (b *consumedBody) Read([]byte) (int, error) {
	b.wasRead.Store(true)
	return 0, errConsumed
}

// Close implements io.Closer.
func (*consumedBody) Close() error { return nil }

const (
	// smallBody is the size up to which a body does not count against clientBytes.
	smallBody = 64 << 10
	// clientBytes limits the large bodies of clients that a member has in memory.
	clientBytes = 64 << 20
)

func tooLarge(limit int64) *response {
	return errorResponse(http.StatusRequestEntityTooLarge, "the request has more than %d bytes: send less data per request", limit)
}

// readBody reads a body of up to Config.MaxBody bytes. A large body first waits for room. problem is the error response, if any.
// Otherwise the caller calls free when it no longer needs the body.
func (a *Adapter) readBody(r *http.Request) (body []byte, free func(), problem *response) {
	limit := a.config.MaxBody
	free = func() {}
	if r.ContentLength > int64(limit) {
		return nil, nil, tooLarge(int64(limit))
	}
	if r.Body == nil || r.Body == http.NoBody {
		return nil, free, nil
	}
	size := limit
	if r.ContentLength > 0 {
		size = int(r.ContentLength)
	}
	body, err := readUpTo(r.Body, nil, min(size, smallBody))
	if err == nil && len(body) > smallBody {
		ctx, cancel := a.node.WithTimeout(r.Context(), a.config.Timeout)
		defer cancel()
		if err := a.room.Acquire(ctx, a.node, size); err != nil {
			return nil, nil, errorResponse(http.StatusServiceUnavailable, "too many large requests are running, and nothing was done: try again")
		}
		free = func() { a.room.Release(size) }
		body, err = readUpTo(r.Body, body, size)
	}
	switch ofMiddleware, isLimited := errors.AsType[*http.MaxBytesError](err); {
	case isLimited:
		problem = tooLarge(ofMiddleware.Limit)
	case len(body) > limit:
		problem = tooLarge(int64(limit))
	case len(body) > size:
		problem = errorResponse(http.StatusInternalServerError,
			"middleware on %s has made the body longer, and nothing was done: let it set Request.ContentLength to -1", a.node.ID())
	case err != nil:
		problem = errorResponse(http.StatusBadRequest, "cannot read the request body: %v", err)
	}
	if problem != nil {
		free()
		return nil, nil, problem
	}
	return body, free, nil
}

// readUpTo appends to a slice until the end of a reader, or until it has one byte more than a limit. It allocates only in
// proportion to what arrives.
func readUpTo(r io.Reader, b []byte, limit int) ([]byte, error) {
	for len(b) <= limit {
		if len(b) == cap(b) {
			b = append(make([]byte, 0, min(max(8*len(b), 4<<10), limit+1)), b...)
		}
		n, err := r.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		if err == io.EOF {
			break
		} else if err != nil {
			return b, err
		}
	}
	return b, nil
}
