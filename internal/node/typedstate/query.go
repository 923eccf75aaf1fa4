package typedstate

import (
	"net/url"
	"strconv"
)

// Query selects keys of a field. Get uses Key, Changes uses Prefix, and Entries uses all but Key.
type Query struct {
	Target
	Prefix string
	After  *string
	Limit  int
}

// ParseQuery reads the parameters of a URL.
func ParseQuery(values url.Values) (q Query, err error) {
	q.Field, q.Member, q.Prefix = values.Get("field"), values.Get("member"), values.Get("prefix")
	if values.Has("key") {
		q.Key = new(values.Get("key"))
	}
	if values.Has("after") {
		q.After = new(values.Get("after"))
	}
	if values.Has("limit") {
		if q.Limit, err = strconv.Atoi(values.Get("limit")); err != nil || q.Limit < 1 {
			return q, errorf(ErrBadRequest, "limit is %q: give a positive number", values.Get("limit"))
		}
	}
	return q, nil
}

// Values is the inverse of ParseQuery.
func (q Query) Values() url.Values {
	values := url.Values{"field": {q.Field}, "member": {q.Member}}
	if q.Prefix != "" {
		values.Set("prefix", q.Prefix)
	}
	if q.Key != nil {
		values.Set("key", *q.Key)
	}
	if q.After != nil {
		values.Set("after", *q.After)
	}
	if q.Limit != 0 {
		values.Set("limit", strconv.Itoa(q.Limit))
	}
	return values
}
