package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate"
)

// typeBytes is the content type of an import. Like application/json, a browser does not send it without asking the server.
const typeBytes = "application/octet-stream"

// defaultImportTimeout is several times what the largest state takes.
const defaultImportTimeout = 5 * time.Minute

// importLine is a line of the answer. The last one has the result, and the error if there is one.
type importLine struct {
	Change   *clusterstate.ImportChange `json:"change,omitempty"`
	Progress *clusterstate.ImportResult `json:"progress,omitempty"`
	Result   *clusterstate.ImportResult `json:"result,omitempty"`
	Failure  *Error                     `json:"failure,omitempty"`
}

// importAnswer is a stream that begins with its first line, so that an earlier error has an HTTP status.
type importAnswer struct {
	stream
	hasBegun bool
}

// send ignores a client that has disconnected: an import that has begun to write is completed.
func (a *importAnswer) send(line importLine) {
	if !a.hasBegun {
		a.stream, a.hasBegun = a.h.beginStream(a.w, typeLines), true
	}
	if a.writeLine(line) && line.Change == nil {
		a.flush()
	}
}

func (h *handler) serveImport(w http.ResponseWriter, r *http.Request) error {
	answer := &importAnswer{stream: stream{h, w}}
	result, err := h.importKV(r, answer)
	h.logChange("kv import", map[string]any{"parameters": r.URL.Query(), "result": result}, err)
	switch {
	case err == nil:
		answer.send(importLine{Result: &result})
	case answer.hasBegun:
		answer.send(importLine{Result: &result, Failure: importError(result, err)})
	default:
		h.refuseUpload(w, r, importError(result, err))
	}
	return nil
}

// refuseUpload answers at once, and then reads on for a while. A client that is still sending would otherwise see a broken
// connection instead of the error.
func (h *handler) refuseUpload(w http.ResponseWriter, r *http.Request, failure *Error) {
	control := http.NewResponseController(w)
	_ = control.EnableFullDuplex()
	w.Header().Set("Connection", "close")
	h.write(w, httpStatuses[failure.Code], failure)
	_ = control.Flush()
	_ = control.SetReadDeadline(time.Now().Add(h.RequestTimeout))
	_, _ = io.Copy(io.Discard, r.Body)
}

func (h *handler) importKV(r *http.Request, answer *importAnswer) (none clusterstate.ImportResult, _ error) {
	if given := r.Header.Get("Content-Type"); given != typeBytes {
		return none, newError(CodeContentType, "the Content-Type is %q: use %s", given, typeBytes)
	}
	options, err := importOptions(r, answer)
	if err != nil {
		return none, err
	}
	timeout := defaultImportTimeout
	if query := r.URL.Query(); query.Has("timeout") {
		if timeout, err = time.ParseDuration(query.Get("timeout")); err != nil || timeout <= 0 {
			return none, newError(CodeBadRequest, "timeout is %q: give a positive duration, such as 10m", query.Get("timeout"))
		}
	}
	if _, err := h.loadedKV(r.Context()); err != nil {
		return none, err
	}
	release, ok := h.imports.take(r.Context())
	if !ok {
		return none, newError(CodeBusy, "another import is running on this node: try again when it has ended")
	}
	defer release()
	ctx, cancel := context.WithTimeoutCause(r.Context(), timeout, fmt.Errorf("not completed within %v", timeout))
	defer cancel()
	_ = http.NewResponseController(answer.w).SetReadDeadline(time.Now().Add(timeout))
	return h.ClusterState.Import(ctx, r.Body, options)
}

func importOptions(r *http.Request, answer *importAnswer) (o clusterstate.ImportOptions, err error) {
	query := r.URL.Query()
	o.Prefix, o.Type = query.Get("prefix"), query.Get("type")
	o.Key = query.Get("key")
	if query.Has("key") && o.Key == "" { // an unset variable of a script must not import everything
		return o, newError(CodeBadRequest, "key is empty: omit it to import everything")
	}
	var wantsChanges, wantsProgress bool
	for name, target := range map[string]*bool{
		"replace": &o.Replace, "whole": &o.Whole, "dry_run": &o.DryRun, "partial": &o.Partial, "changes": &wantsChanges, "progress": &wantsProgress,
	} {
		if *target, err = boolParameter(r, name); err != nil {
			return o, err
		}
	}
	if wantsChanges {
		o.OnChange = func(c clusterstate.ImportChange) { answer.send(importLine{Change: &c}) }
	}
	if wantsProgress {
		o.OnProgress = func(p clusterstate.ImportResult) { answer.send(importLine{Progress: &p}) }
	}
	if wait := query.Get("wait"); wait == "all" {
		o.Wait = clusterstate.All
	} else if query.Has("wait") {
		if o.Wait, err = strconv.Atoi(wait); err != nil || o.Wait < 0 {
			return o, newError(CodeBadRequest, "wait is %q: give all, or a number of members", wait)
		}
	}
	return o, nil
}

// importError has CodeUnconfirmed exactly if something was written.
func importError(result clusterstate.ImportResult, err error) *Error {
	if result.Written > 0 {
		return newError(CodeUnconfirmed, "%s", messageOf(err))
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return newError(CodeTimeout, "nothing was imported: the input was not read to its end in time: raise the timeout")
	}
	return errorOf(err)
}

// ImportKV runs [clusterstate.Store.Import] on the node. timeout limits it and should expire before ctx does; 0 selects
// five minutes.
//
// After an error with CodeUnconfirmed, keys were written and are not rolled back. After any other *Error, none were. If
// there is no response, the outcome is unknown. In all cases, the import can be repeated.
func (c *Client) ImportKV(ctx context.Context, input io.Reader, timeout time.Duration, options clusterstate.ImportOptions) (result clusterstate.ImportResult, _ error) {
	answer, err := c.sendBytes(ctx, http.MethodPost, "/v1/kv/import", importQuery(options, timeout), typeBytes, io.NopCloser(input))
	if err != nil {
		return result, err
	}
	defer answer.Body.Close()
	for line, err := range decodeLines[importLine](ctx, c, "/v1/kv/import", answer.Body) {
		switch {
		case err != nil:
			return result, err
		case line.Result != nil && line.Failure != nil:
			return *line.Result, line.Failure
		case line.Result != nil:
			return *line.Result, nil
		case line.Change != nil && options.OnChange != nil:
			options.OnChange(*line.Change)
		case line.Progress != nil:
			result = *line.Progress
			if options.OnProgress != nil {
				options.OnProgress(result)
			}
		}
	}
	return result, ErrDisconnected
}

func importQuery(o clusterstate.ImportOptions, timeout time.Duration) url.Values {
	query := url.Values{"prefix": {o.Prefix}, "type": {o.Type}, "wait": {strconv.Itoa(o.Wait)}, "progress": {"true"}}
	for name, isSet := range map[string]bool{"replace": o.Replace, "dry_run": o.DryRun, "partial": o.Partial, "changes": o.OnChange != nil} {
		query.Set(name, strconv.FormatBool(isSet))
	}
	if o.Wait == clusterstate.All {
		query.Set("wait", "all")
	}
	if o.Whole {
		query.Set("whole", "true")
	}
	if o.Key != "" {
		query.Set("key", o.Key)
	}
	if timeout != 0 {
		query.Set("timeout", timeout.String())
	}
	return query
}
