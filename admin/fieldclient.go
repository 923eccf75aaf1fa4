package admin

import (
	"context"
	"iter"
	"net/url"
	"strconv"

	"github.com/hearsay-gossip/hearsay/internal/basics/exactjson"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
)

// privatePart is the part of a Client that typedstate.ClientOf returns.
type privatePart = private.Part[typedstate.Client]

// fieldClient is the client of /v1/fields. It is not a part of Client, because Go programs have generated handles.
type fieldClient struct{ client *Client }

// Catalog implements typedstate.Client.
func (c fieldClient) Catalog(ctx context.Context, isLocal bool) (catalog typedstate.Catalog, err error) {
	err = c.client.get(ctx, "/v1/fields", url.Values{"local": {strconv.FormatBool(isLocal)}}, &catalog)
	return catalog, err
}

// Get implements typedstate.Client.
func (c fieldClient) Get(ctx context.Context, q typedstate.Query) (e typedstate.Entry, err error) {
	err = c.client.get(ctx, "/v1/fields/value", q.Values(), &e)
	return e, err
}

// Entries implements typedstate.Client.
func (c fieldClient) Entries(ctx context.Context, q typedstate.Query) iter.Seq2[typedstate.Entry, error] {
	return readLines[typedstate.Entry](ctx, c.client, "/v1/fields/entries", q.Values())
}

// Changes implements typedstate.Client. It ends like Client.KVChanges.
func (c fieldClient) Changes(ctx context.Context, q typedstate.Query) iter.Seq2[typedstate.Entry, error] {
	return func(yield func(typedstate.Entry, error) bool) {
		end := ErrDisconnected
		for line, err := range readLines[fieldStreamLine](ctx, c.client, "/v1/fields/changes", q.Values()) {
			switch {
			case err != nil:
				end = err
			case line.Freshness != "":
				c.client.reportFreshness(line.Freshness)
			case !yield(line.Entry, nil):
				return
			}
		}
		if ctx.Err() == nil {
			yield(typedstate.Entry{}, end)
		}
	}
}

// Write implements typedstate.Client.
func (c fieldClient) Write(ctx context.Context, w typedstate.Write, wait typedstate.Wait) (result typedstate.Result, err error) {
	err = c.client.post(ctx, "/v1/fields/value", fieldWriteRequest{w, (*exactjson.Text)(w.Key), fieldWaitOf(wait)}, &result)
	return result, err
}

// Clear implements typedstate.Client.
func (c fieldClient) Clear(ctx context.Context, clearing typedstate.Clearing, wait typedstate.Wait) (result typedstate.Result, err error) {
	err = c.client.post(ctx, "/v1/fields/clear", fieldClearRequest{clearing, fieldWaitOf(wait)}, &result)
	return result, err
}

func fieldWaitOf(wait typedstate.Wait) fieldWait {
	return fieldWait{confirmations(wait.Members), duration(wait.Timeout)}
}
