package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/exactjson"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/wire"
)

// KVWrite is one change of a key, for Client.WriteKV. KVSet, KVRemove and KVAdd return one.
type KVWrite struct{ write kvWrite }

// KVSet sets the value of a key that is not a counter. The value expires after lifetime, by the cluster time, or never
// if lifetime is 0.
func KVSet(key string, value []byte, lifetime time.Duration) KVWrite {
	w := kvWrite{Set: new(exactjson.Text(key)), kvValue: kvValueOf(append([]byte{}, value...))}
	if lifetime != 0 {
		w.For = new(duration(lifetime))
	}
	return KVWrite{w}
}

// KVRemove removes the value or the counter of a key. The key need not exist.
func KVRemove(key string) KVWrite { return KVWrite{kvWrite{Remove: new(exactjson.Text(key))}} }

// KVAdd adds an amount to the counter of a key that has no value. A new counter begins at 0.
func KVAdd(key string, amount int64) KVWrite {
	return KVWrite{kvWrite{Add: new(exactjson.Text(key)), Amount: &amount}}
}

// kvWrite is a write in the body of a request. One of Set, Remove and Add has its key.
type kvWrite struct {
	Set    *exactjson.Text `json:"set,omitempty"`
	Remove *exactjson.Text `json:"remove,omitempty"`
	Add    *exactjson.Text `json:"add,omitempty"`
	kvValue
	For    *duration `json:"for,omitempty"`
	Amount *int64    `json:"amount,omitempty"`
}

func (w *kvWrite) key() string { return string(*cmp.Or(w.Set, w.Remove, w.Add, new(exactjson.Text))) }

func (w *kvWrite) check() error {
	switch {
	case count(w.Set != nil, w.Remove != nil, w.Add != nil) != 1:
		return errors.New("give the key in exactly one of set, remove and add")
	case w.key() == "":
		return errors.New("the key is empty")
	case !utf8.ValidString(w.key()):
		return exactjson.ErrNotText
	case count(w.Text != nil, w.Base64 != nil) != count(w.Set != nil):
		return errors.New("set needs either value or base64, and the other writes have neither")
	case (w.Amount != nil) != (w.Add != nil):
		return errors.New("add needs amount, and the other writes have none")
	case w.For != nil && (w.Set == nil || *w.For <= 0):
		return errors.New("for is only for set, and must be a positive duration")
	}
	return nil
}

func count(conditions ...bool) (n int) {
	for _, holds := range conditions {
		if holds {
			n++
		}
	}
	return n
}

// apply makes the write in an update.
func (w *kvWrite) apply(tx *kvv1.KVState, now time.Time) error {
	key := w.key()
	if w.Remove != nil {
		return errors.Join(tx.Values.Remove(key), tx.Counters.Remove(key))
	}
	_, isValue := tx.Values.Get(key)
	switch {
	case w.Add != nil && isValue:
		return newError(CodeRefused, "%q is a value, not a counter: remove it first, or use another key", key)
	case w.Add != nil:
		return tx.Counters.Add(key, *w.Amount)
	case !isValue && tx.Counters.Has(key):
		return newError(CodeRefused, "%q is a counter, not a value: add to it, remove it first, or use another key", key)
	}
	value := &kvv1.Value{Data: w.bytes()}
	if w.For != nil {
		value.ExpiresAt = wire.NewTimestamp(now.Add(time.Duration(*w.For)))
	}
	return tx.Values.Set(key, value)
}

// maxKVWrites is more than the number of entries that fit an update. It limits the memory of a request.
const maxKVWrites = 1 << 16

// kvWrites are the writes of a request.
type kvWrites []kvWrite

// UnmarshalJSON stops at the first write that is invalid, or one too many.
func (all *kvWrites) UnmarshalJSON(data []byte) error {
	if *all != nil {
		return errors.New("writes must be one array")
	}
	*all = kvWrites{}
	return eachElement(data, "writes", "write", func(w kvWrite) error {
		if len(*all) == maxKVWrites {
			return newError(CodeTooLarge, "the request has more than %d writes: split it", maxKVWrites)
		}
		*all = append(*all, w)
		return w.check()
	})
}

// confirmations is the number of members for Store.Wait, or 0 for the node's file, or another member if it has none. Its JSON is a
// number, or "all".
type confirmations int

// MarshalJSON returns a number, or "all".
func (c confirmations) MarshalJSON() ([]byte, error) {
	if c == clusterstate.All {
		return []byte(`"all"`), nil
	}
	return json.Marshal(int(c))
}

// UnmarshalJSON decodes the result of MarshalJSON.
func (c *confirmations) UnmarshalJSON(data []byte) error {
	switch n, err := strconv.ParseUint(string(data), 10, 31); {
	case string(data) == `"all"`:
		*c = clusterstate.All
	case err == nil:
		*c = confirmations(n)
	case string(data) != "null":
		return errors.New(`wait must be "all", or a number of members`)
	}
	return nil
}

// kvRequest is the body of POST /v1/kv.
type kvRequest struct {
	Writes  kvWrites      `json:"writes,omitzero"`
	Wait    confirmations `json:"wait,omitempty"`
	Timeout duration      `json:"timeout,omitempty"`
}

// writeKV makes all writes of a request or none, and then waits until they are confirmed.
func (h *handler) writeKV(ctx context.Context, body *kvRequest) (_ any, err error) {
	switch {
	case len(body.Writes) == 0 && body.Wait == 0:
		return nil, newError(CodeBadRequest, `writes is missing: give a list such as [{"set":"key","value":"text"}]`)
	case body.Timeout < 0:
		return nil, newError(CodeBadRequest, "timeout is %v: give a positive duration", time.Duration(body.Timeout))
	}
	defer func() { h.logWrites(ctx, len(body.Writes), err) }()
	kv, err := h.loadedKV(ctx)
	if err != nil {
		return nil, err
	}
	if body.Wait != 0 { // the default wait is short, and must not limit the number of writers
		release, err := h.acquireCommand(ctx) // before the writes, so that a client may repeat them after CodeBusy
		if err != nil {
			return nil, err
		}
		defer release()
	}
	if err := applyAll(kv, body.Writes, h.lifetimesBegin(ctx, body.Writes)); err != nil {
		return empty{}, err
	}
	return empty{}, h.awaitMembers(ctx, int(body.Wait), cmp.Or(time.Duration(body.Timeout), h.RequestTimeout))
}

func applyAll(kv *kvv1.KVState, writes kvWrites, now time.Time) error {
	err := kv.Update(func(tx *kvv1.KVState) error {
		for i := range writes {
			if err := writes[i].apply(tx, now); err != nil {
				return err
			}
		}
		return nil
	})
	if errors.Is(err, clusterstate.ErrTooLarge) {
		return newError(CodeTooLarge, "%s", messageOf(err))
	}
	return err
}

// awaitMembers waits for the confirmations of this node's writes. Its errors have codes of their own, whatever their cause,
// because a client that repeats an add would count twice.
func (h *handler) awaitMembers(ctx context.Context, members int, timeout time.Duration) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("not completed within %v", timeout))
	defer cancel()
	err := private.Of(h.ClusterState).WaitUntilKept(ctx, members)
	if err == nil {
		return nil
	}
	code := CodeUnconfirmed
	if errors.Is(err, clusterstate.ErrTooFew) {
		code = CodeTooFew
	}
	return newError(code, "the write has happened on this node and is not undone, but the wait has failed: %s", messageOf(err))
}

// logWrites logs neither keys nor values, which may be large or secret. Services write often, so a success is for debugging.
func (h *handler) logWrites(ctx context.Context, writes int, err error) {
	isFailure := err != nil && !errors.Is(err, clusterstate.ErrNotLoaded) // clients repeat such a write until it succeeds
	if isFailure || h.Logger.Enabled(ctx, slog.LevelDebug) {
		h.logChange("kv", map[string]int{"writes": writes}, err)
	}
}

// WriteKV applies the writes atomically and in order. With a wait of 0, it returns when they are in the node's file, or on
// another member if the node has none. Otherwise it waits until that many members have them, including the node itself;
// clusterstate.All means every member that keeps cluster state. With no writes, it waits for earlier ones. timeout limits
// the wait and should expire before ctx does; 0 selects the node's Config.RequestTimeout.
//
// After an error with CodeTooFew or CodeUnconfirmed, the writes were applied and are not rolled back. After any other
// *Error, they were not applied. If there is no response, the outcome is unknown.
func (c *Client) WriteKV(ctx context.Context, wait int, timeout time.Duration, writes ...KVWrite) error {
	body := kvRequest{Wait: confirmations(wait), Timeout: duration(timeout)}
	for _, w := range writes {
		if err := w.write.check(); err != nil { // package json would alter a key that is not UTF-8
			return newError(CodeBadRequest, "%v", err)
		}
		body.Writes = append(body.Writes, w.write)
	}
	return c.post(ctx, "/v1/kv", body, nil)
}
