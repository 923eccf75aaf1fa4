package livepage

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
)

//go:embed state
var stateAssets embed.FS

const (
	// pageKeys is the number of keys on a page. It ends earlier once its values have pageBytes.
	pageKeys, pageBytes = 50, 1 << 20
	maxChangeBytes      = 1 << 20
	// stateTimeout leaves time to ask the members for their schemas, and to clear a large field.
	stateTimeout = time.Minute
)

// StatePage is the page /state/, with the typed cluster state.
type StatePage struct {
	Reader StateReader
	// Editor is nil if the page may change nothing.
	Editor typedstate.Client
}

// StateReader is the part of a typedstate.Client that the page reads with.
type StateReader interface {
	// Catalog lists the fields.
	Catalog(ctx context.Context, isLocal bool) (typedstate.Catalog, error)
	// Entries yields the keys of a field.
	Entries(ctx context.Context, q typedstate.Query) iter.Seq2[typedstate.Entry, error]
}

// Beside returns a handler that serves the page, and passes all other paths to the result of Handler.
func (p StatePage) Beside(others http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", others)
	mux.Handle("GET /state/", http.FileServerFS(stateAssets))
	mux.Handle("GET /state/fields", stateEndpoint(p.fields))
	mux.Handle("GET /state/keys", stateEndpoint(p.keys))
	if p.Editor != nil {
		mux.Handle("POST /state/change", http.MaxBytesHandler(stateEndpoint(p.change), maxChangeBytes))
	}
	return sameOrigin(contentPolicy, mux)
}

// stateEndpoint answers with the result of serve as JSON.
func stateEndpoint(serve func(context.Context, *http.Request) (any, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), stateTimeout)
		defer cancel()
		answer, err := serve(ctx, r)
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout)) // not all servers support it
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(answer) // the viewer may have gone
	})
}

// shownField is a field with the texts that the command line shows too.
type shownField struct {
	typedstate.FieldInfo
	TypeText  string `json:"type_text"`
	RulesText string `json:"rules_text"`
}

type fieldList struct {
	Fields  []shownField `json:"fields,omitempty"`
	Gaps    []string     `json:"gaps,omitempty"`
	CanEdit bool         `json:"can_edit"`
}

func (p StatePage) fields(ctx context.Context, _ *http.Request) (any, error) {
	catalog, err := p.Reader.Catalog(ctx, false)
	list := fieldList{CanEdit: p.Editor != nil}
	for _, f := range catalog.Fields {
		list.Fields = append(list.Fields, shownField{f, f.Type(), f.Rules()})
	}
	for _, gap := range catalog.Gaps {
		list.Gaps = append(list.Gaps, gap.String())
	}
	return list, err
}

// shownKey has its JSON as a string, because JavaScript would round large numbers.
type shownKey struct {
	Key   *string `json:"key,omitempty"`
	JSON  string  `json:"json"`
	Error string  `json:"error"`
}

type keyPage struct {
	Keys    []shownKey `json:"keys,omitempty"`
	HasMore bool       `json:"has_more"`
	// Counts keeps the list of fields current.
	Counts []keyCount `json:"counts,omitempty"`
}

// keyCount is the number of keys in a field.
type keyCount struct {
	TypeID uint32 `json:"type"`
	Number uint32 `json:"number"`
	Keys   int    `json:"keys"`
}

func (p StatePage) keys(ctx context.Context, r *http.Request) (any, error) {
	q, err := typedstate.ParseQuery(r.URL.Query())
	if err != nil {
		return nil, err
	}
	q.Limit = pageKeys + 1
	page, bytes := keyPage{}, 0
	for e, err := range p.Reader.Entries(ctx, q) {
		if err != nil {
			return nil, err
		}
		page.HasMore = len(page.Keys) == pageKeys || bytes > pageBytes
		if page.HasMore {
			break
		}
		page.Keys, bytes = append(page.Keys, shownKey{e.Key, string(e.Value), e.Error}), bytes+len(e.Value)
	}
	catalog, err := p.Reader.Catalog(ctx, true) // it calls no member
	for _, f := range catalog.Fields {
		page.Counts = append(page.Counts, keyCount{f.TypeID, f.Number, f.Keys})
	}
	return page, err
}

// pageChange is what a button of the page asks for. Text is the value or amount as it was typed.
type pageChange struct {
	typedstate.Target
	Action string `json:"action"`
	Text   string `json:"text"`
}

// change answers with a note for the operator, which is usually empty.
func (p StatePage) change(ctx context.Context, r *http.Request) (_ any, err error) {
	var c pageChange
	if err := json.NewDecoder(r.Body).Decode(&c); err != nil {
		return nil, err
	}
	w := typedstate.Write{Target: c.Target}
	switch c.Action {
	case "clear":
		_, err := p.Editor.Clear(ctx, typedstate.Clearing{Name: c.Field}, typedstate.Wait{})
		return "", err
	case "set":
		if w.Set, err = typedstate.JSONOf(c.Text); err != nil {
			return nil, fmt.Errorf("invalid value: %w", err)
		}
	case "add":
		if json.Unmarshal([]byte(c.Text), &w.Add) != nil {
			return nil, errors.New("invalid amount: give an integer, such as 5 or -5")
		}
	case "remove":
		w.Remove = true
	}
	result, err := p.Editor.Write(ctx, w, typedstate.Wait{})
	return result.Outcome.Note(), err
}
