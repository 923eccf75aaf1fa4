package keyhttp

import (
	"maps"
	"net/http"
)

// Join concatenates the responses of all members in one attempt of a request.
type Join struct {
	whole  *Request
	joined *response
}

// NewJoin begins an attempt.
func NewJoin(q *Request) *Join {
	joined := newResponse()
	joined.status = http.StatusOK
	return &Join{q, joined}
}

// NewPart returns the request for one member. Parts may run at the same time.
func (j *Join) NewPart() *Request {
	q := j.whole
	part := &Request{adapter: q.adapter, requestBody: q.requestBody, http: q.http.Clone(q.http.Context()), handler: q.handler}
	for _, name := range []string{"Accept-Encoding", "Range", "If-None-Match", "If-Modified-Since"} {
		delete(part.http.Header, name) // only whole, plain parts can be joined
	}
	return part
}

// TryAdd appends the response of a part, if it has one. The result is false if that is no success. It is then the response of the
// whole request, and the attempt is over.
func (j *Join) TryAdd(part *Request) bool {
	if part.response == nil {
		return true
	}
	if part.response.status >= http.StatusMultipleChoices {
		j.whole.response = part.response
		return false
	}
	maps.Copy(j.joined.header, part.response.header)
	_, _ = j.joined.Write(part.response.body) // a response that is too big becomes an error in Finish
	return true
}

// Finish gives the whole request its response.
func (j *Join) Finish() {
	for _, name := range []string{"Content-Length", "Accept-Ranges", "Etag", "Last-Modified"} { // they describe one part
		delete(j.joined.header, name)
	}
	j.whole.response = j.joined.complete(j.whole.http.Method)
}
