package openapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"mime"
	"net/url"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Node is a part of a document, as package json decodes it. Its methods return empty results for what it lacks.
type Node struct{ Value any }

// Get returns the node at a path of keys.
func (n Node) Get(path ...string) Node {
	for _, key := range path {
		object, _ := n.Value.(map[string]any)
		n = Node{object[key]}
	}
	return n
}

// Has reports whether an object has a key.
func (n Node) Has(key string) bool { return n.Get(key).Value != nil }

// Keys returns the sorted keys of an object.
func (n Node) Keys() []string {
	object, _ := n.Value.(map[string]any)
	return slices.Sorted(maps.Keys(object))
}

// List returns the items of a list, or the values of an object.
func (n Node) List() (all []Node) {
	list, _ := n.Value.([]any)
	for _, item := range list {
		all = append(all, Node{item})
	}
	for _, key := range n.Keys() {
		all = append(all, n.Get(key))
	}
	return all
}

// Text returns a string.
func (n Node) Text() string {
	text, _ := n.Value.(string)
	return text
}

// Texts returns a list of strings, or a single one as a list.
func (n Node) Texts() (all []string) {
	if n.Text() != "" {
		return []string{n.Text()}
	}
	for _, item := range n.List() {
		all = append(all, item.Text())
	}
	return all
}

// Document is an OpenAPI file.
type Document struct{ Node }

// Read reads a file.
func Read(name string) (*Document, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	var d Document
	if err := yaml.Unmarshal(text, &d.Value); err != nil {
		return nil, err
	}
	if text, err = json.Marshal(d.Value); err != nil { // so all numbers have one type
		return nil, err
	}
	return &d, json.Unmarshal(text, &d.Value)
}

// Resolve returns what a node refers to, or the node itself if it has no $ref.
func (d *Document) Resolve(n Node) Node {
	if !n.Has("$ref") {
		return n
	}
	return d.Get(strings.Split(strings.TrimPrefix(n.Get("$ref").Text(), "#/"), "/")...)
}

// Operations yields the operations, with names like "GET /v1/members".
func (d *Document) Operations() iter.Seq2[string, Node] {
	return func(yield func(string, Node) bool) {
		for _, path := range d.Get("paths").Keys() {
			for _, method := range d.Get("paths", path).Keys() {
				if !yield(strings.ToUpper(method)+" "+path, d.Get("paths", path, method)) {
					return
				}
			}
		}
	}
}

// Parameters returns the parameters of an operation by name.
func (d *Document) Parameters(operation Node) map[string]Node {
	all := map[string]Node{}
	for _, p := range operation.Get("parameters").List() {
		all[d.Resolve(p).Get("name").Text()] = d.Resolve(p)
	}
	return all
}

// Statuses returns the HTTP status of each error code.
func (d *Document) Statuses() map[string]int {
	all := map[string]int{}
	for _, code := range d.Get("components", "schemas", "Code", "oneOf").List() {
		status, _ := code.Get("x-status").Value.(float64)
		all[code.Get("const").Text()] = int(status)
	}
	return all
}

func (d *Document) operationOf(method string, target *url.URL) Node {
	return d.Get("paths", target.Path, strings.ToLower(method))
}

// CheckRequest checks the parameters and the body of a request.
func (d *Document) CheckRequest(method string, target *url.URL, body []byte) error {
	operation := d.operationOf(method, target)
	if operation.Value == nil {
		return fmt.Errorf("%s %s is not documented", method, target.Path)
	}
	parameters, query := d.Parameters(operation), target.Query()
	for name := range query {
		if parameters[name].Value == nil {
			return fmt.Errorf("the parameter %q is not documented", name)
		}
	}
	for name, p := range parameters {
		if p.Get("required").Value == true && !query.Has(name) {
			return fmt.Errorf("the parameter %q is missing", name)
		}
	}
	if len(body) == 0 && !operation.Has("requestBody") {
		return nil
	}
	if operation.Get("requestBody", "content").Has("application/octet-stream") {
		return nil
	}
	return d.checkBody(d.Resolve(operation.Get("requestBody")), "application/json", body)
}

// CheckAnswer checks the answer to a request. The body of a stream has complete lines.
func (d *Document) CheckAnswer(method string, target *url.URL, status int, contentType string, body []byte) error {
	operation := d.operationOf(method, target)
	if status == 200 {
		return d.checkBody(d.Resolve(operation.Get("responses", "200")), contentType, body)
	}
	var failure struct{ Code string }
	_ = json.Unmarshal(body, &failure) // checkBody reports it
	if !slices.Contains(append(operation.Get("x-errors").Texts(), d.Get("x-common-errors").Texts()...), failure.Code) || d.Statuses()[failure.Code] != status {
		return fmt.Errorf("the error %d %q is not documented for this operation", status, failure.Code)
	}
	return d.checkBody(d.Resolve(operation.Get("responses", "default")), contentType, body)
}

func (d *Document) checkBody(message Node, contentType string, body []byte) error {
	mediaType, _, _ := mime.ParseMediaType(contentType)
	schema, documents := message.Get("content", mediaType, "schema"), [][]byte{body}
	switch {
	case schema.Value == nil:
		return fmt.Errorf("the content type %q is not documented", contentType)
	case mediaType == "text/plain":
		return d.Validate(schema, string(body))
	case mediaType == "application/x-ndjson":
		documents = slices.Collect(bytes.Lines(body))
	}
	for _, document := range documents {
		var value any
		err := json.Unmarshal(document, &value)
		if err == nil {
			err = d.Validate(schema, value)
		}
		if err != nil {
			return fmt.Errorf("%w\nin %s", err, document)
		}
	}
	return nil
}
