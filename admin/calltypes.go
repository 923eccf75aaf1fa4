package admin

import (
	"context"
	"encoding/base64"
	"net/http"

	"github.com/hearsay-gossip/hearsay/internal/node/methods"
)

// "hearsay call" encodes its request itself. This file takes the types that it has used to the node, so that the receivers can
// compare them with their own. They travel in an HTTP header.

// outlinesHeader has a result of methods.Types.Outlines in base64.
const outlinesHeader = "Hearsay-Outlines"

// outlinesKey is the key of the value for outlinesHeader in the context of a client's request.
type outlinesKey struct{}

// withOutlinesHeader returns a context whose request has the outlines that ctx has for a method.
func withOutlinesHeader(ctx context.Context, method string) context.Context {
	return context.WithValue(ctx, outlinesKey{}, base64.StdEncoding.EncodeToString(methods.OutlinesOf(ctx, method)))
}

// setOutlinesHeader adds the header to a request whose context asks for it.
func setOutlinesHeader(request *http.Request) {
	if value, _ := request.Context().Value(outlinesKey{}).(string); value != "" {
		request.Header.Set(outlinesHeader, value)
	}
}

// outlinesIn returns the outlines in the headers of a request. They are empty if the header is missing or malformed.
func outlinesIn(header http.Header) []byte {
	outlines, err := base64.StdEncoding.DecodeString(header.Get(outlinesHeader))
	if err != nil {
		return nil
	}
	return outlines
}
