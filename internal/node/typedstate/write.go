package typedstate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
	"github.com/hearsay-gossip/hearsay/internal/data/messagejson"
	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
)

// Write changes a key. After an error, nothing has changed.
func (s *Service) Write(ctx context.Context, w Write) (Result, error) {
	if !w.hasOneChange() {
		return Result{}, errorf(ErrBadRequest, "give exactly one of set, add and remove")
	}
	f, err := s.choose(ctx, w.Target)
	if err != nil {
		return Result{}, err
	}
	key, err := f.parseKey(w.Key)
	if err != nil {
		return Result{}, err
	}
	handle := s.store.Open(f.Field)
	switch isCounter := f.Merge == dynamic.MergeSum; {
	case w.Remove:
		return Result{Outcome: fieldstore.Written}, handle.Remove(key)
	case w.Add != nil && isCounter:
		return Result{Outcome: fieldstore.Written}, handle.Add(key, *w.Add)
	case w.Add != nil:
		return Result{}, errorf(ErrBadRequest, "%s is not a counter: set it instead", f.fullName())
	case isCounter:
		return Result{}, errorf(ErrBadRequest, "%s is a counter: add to it, or remove it to start again from 0", f.fullName())
	}
	value, err := f.parseValue(w.Set)
	if err != nil {
		return Result{}, err
	}
	outcome, err := handle.Set(key, value)
	return Result{Outcome: outcome}, err
}

func (w Write) hasOneChange() bool {
	if w.Remove {
		return w.Set == nil && w.Add == nil
	}
	return (w.Set != nil) != (w.Add != nil)
}

// parseValue returns a value that the members of all versions can read. They would take another one for absent.
func (c choice) parseValue(text []byte) (any, error) {
	value, err := c.schema.FromJSON(c.Value(), text)
	if errors.Is(err, messagejson.ErrTooLarge) {
		return nil, fmt.Errorf("the value for %s: %w", c.fullName(), err)
	}
	if err != nil {
		return nil, errorf(ErrBadRequest, "invalid value for %s: %v", c.fullName(), err)
	}
	if message, ok := value.(*dynamic.Message); ok {
		encoded := message.AppendTo(nil)
		for _, v := range c.versions {
			if v.Value().Type == nil { // it disagrees with the node's own version, and reads no message
				continue
			}
			if _, err := v.Value().Type.Decode(encoded); err != nil {
				return nil, errorf(ErrBadRequest, "invalid value for %s on %s: %v", c.fullName(), someOf(v.members), err)
			}
		}
	}
	return value, nil
}

// JSONOf returns the JSON for a value that an operator has typed. Text that is not JSON stands for a string, unless it
// begins like JSON.
func JSONOf(text string) (json.RawMessage, error) {
	var value json.RawMessage
	switch err := json.Unmarshal([]byte(text), &value); {
	case !utf8.ValidString(text):
		return nil, errors.New("it is not UTF-8: give bytes in base64")
	case strings.TrimSpace(text) == "":
		return nil, errors.New(`it is empty: for an empty string, give the JSON ""`)
	case err == nil:
		return value, nil
	case strings.IndexAny(strings.TrimSpace(text), `{["`) == 0:
		return nil, fmt.Errorf("it is not JSON: %w", err)
	}
	return json.Marshal(text)
}
