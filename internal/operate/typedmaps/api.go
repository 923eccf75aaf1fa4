package typedmaps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
)

// This file has the bodies of the routes below /v1/maps, which admin/openapi.yaml documents, and their client.

// The kinds of errors for which the admin API has a code of its own. Their texts are not shown.
var (
	ErrBadRequest  = errors.New("bad request")
	ErrUnknownMap  = errors.New("unknown map")
	ErrUnknownKey  = errors.New("unknown key")
	ErrUnconfirmed = errors.New("unconfirmed")
	ErrConflict    = errors.New("conflict")
)

// kindError is an error that matches one of the kinds.
type kindError struct {
	error
	kind error
}

func (e kindError) Unwrap() error { return e.kind }

func errorf(kind error, format string, args ...any) error {
	return kindError{fmt.Errorf(format, args...), kind}
}

// Catalog lists the maps of a cluster.
type Catalog struct {
	// Maps is sorted by name. A map appears once for each version of its schema or settings.
	Maps []Info `json:"maps"`
	// Silent has the members that have not answered.
	Silent []string `json:"silent,omitempty"`
}

// Info describes a map as some members run it.
type Info struct {
	Name    string   `json:"name"`
	Type    string   `json:"type"`
	Shards  uint32   `json:"shards"`
	Copies  uint32   `json:"copies"`
	Members []string `json:"members"`
	// Problem says why these members cannot use the map, or is empty.
	Problem string `json:"problem,omitempty"`

	// schemaHash identifies the version of the schema.
	schemaHash uint64
}

// Target names a map.
type Target struct {
	Map string `json:"map"`
	// Member, unless empty, is the only member whose schema is used, and that gets the request.
	Member string `json:"member,omitempty"`
}

// Schema describes the values of a map.
type Schema struct {
	// Type is the full name of their message.
	Type string `json:"type"`
	// Set is an encoded FileDescriptorSet. It is empty for a well-known type.
	Set []byte `json:"schema,omitempty"`
}

// KeyRequest names one key of a map.
type KeyRequest struct {
	Target
	Key
}

// DeleteRequest removes one key of a map.
type DeleteRequest struct {
	KeyRequest
	IfVersion Condition `json:"if_version,omitzero"`
}

// PageRequest asks for the next keys of a map.
type PageRequest struct {
	Target
	Prefix string `json:"prefix,omitempty"`
	// After, unless empty, leaves out the keys up to this one.
	After string `json:"after,omitempty"`
	// Limit, unless 0, is the greatest number of entries.
	Limit int `json:"limit,omitempty"`
	// Cursor is that of the previous Page, or empty.
	Cursor string `json:"cursor,omitempty"`
	// Encoded asks for Entry.Encoded in place of Entry.Value.
	Encoded bool `json:"encoded,omitempty"`
}

// Page has some keys of a map, or perhaps none.
type Page struct {
	Entries []Entry `json:"entries"`
	// Cursor is empty on the last page.
	Cursor string `json:"cursor,omitempty"`
	// Percent is 100 on the last page. Before that, it is 0 unless a member of release 0.6 lists one shard after the other.
	Percent int `json:"percent"`
}

// PutRequest writes keys. Of two entries with the same key, the later wins.
type PutRequest struct {
	Target
	Entries []Entry `json:"entries"`
	// IfVersion allows only one entry.
	IfVersion Condition `json:"if_version,omitzero"`
}

// PutResult counts the entries of a PutRequest.
type PutResult struct {
	Written int `json:"written"`
	Expired int `json:"expired"`
	// Version is the key's new one, after a put with a condition.
	Version Version `json:"version,omitzero"`
}

// ChangesRequest asks for the change feed of a map.
type ChangesRequest struct {
	Target
	Prefix string `json:"prefix,omitempty"`
}

// Change is a line of a change feed: the state of a key, or one of two notices.
type Change struct {
	Entry
	// Removed is true if the key was deleted or has expired.
	Removed bool `json:"removed,omitempty"`
	// Complete says that the reader has all present keys.
	Complete bool `json:"complete,omitempty"`
	// Failure says why some changes cannot be read until the next Complete.
	Failure string `json:"failure,omitempty"`
}

// Poster sends a request to an admin API, and decodes the response unless that is nil.
type Poster interface {
	// Post has the errors of admin.Client.
	Post(ctx context.Context, path string, request, response any) error
}

// Node is the admin API of a node.
type Node interface {
	Poster
	// Backup returns the stream of Service.Backup.
	Backup(ctx context.Context, request BackupRequest) (io.ReadCloser, error)
	// MapChanges yields the lines of a change feed until its stream ends. An error ends the loop.
	MapChanges(ctx context.Context, request ChangesRequest) iter.Seq2[Change, error]
}

// NodeOf returns the Node of an *admin.Client.
func NodeOf[Part any](client private.Owner[Part]) Node { return any(private.Of(client)).(Node) }

// Client reaches the Service of a node.
type Client struct{ Poster }

func post[Response any](ctx context.Context, c Client, operation string, request any) (response Response, err error) {
	err = c.Post(ctx, "/v1/maps/"+operation, request, &response)
	return response, err
}

// Catalog calls Service.Catalog.
func (c Client) Catalog(ctx context.Context) (Catalog, error) {
	return post[Catalog](ctx, c, "list", struct{}{})
}

// Codec returns a codec for the result of Service.Schema.
func (c Client) Codec(ctx context.Context, t Target) (*Codec, error) {
	schema, err := post[Schema](ctx, c, "schema", t)
	if err != nil {
		return nil, err
	}
	return newCodec(schema)
}

// Get calls Service.Get.
func (c Client) Get(ctx context.Context, r KeyRequest) (Entry, error) {
	return post[Entry](ctx, c, "get", r)
}

// EachPage calls Service.Page until the last page, the request's limit, or the first error.
func (c Client) EachPage(ctx context.Context, r PageRequest, use func(Page) error) error {
	if !utf8.ValidString(r.After) {
		r.Cursor, r.After = cursorAfter(r.After).text(), ""
	}
	for {
		page, err := post[Page](ctx, c, "entries", r)
		if err == nil {
			err = use(page)
		}
		if err != nil || page.Cursor == "" || r.Limit > 0 && len(page.Entries) >= r.Limit {
			return err
		}
		r.Cursor, r.Limit = page.Cursor, max(r.Limit-len(page.Entries), 0)
	}
}

// Put calls Service.Put.
func (c Client) Put(ctx context.Context, r PutRequest) (PutResult, error) {
	return post[PutResult](ctx, c, "put", r)
}

// Delete calls Service.Delete.
func (c Client) Delete(ctx context.Context, r DeleteRequest) error {
	_, err := post[struct{}](ctx, c, "delete", r)
	return err
}
