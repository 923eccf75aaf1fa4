package admin

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
)

// This file decodes the lists of objects in request bodies. Package json would build a whole list before anything checks it, and
// the three bytes "{}," become a struct of a hundred. Other lists have only names, in bodies of at most MaxCallBodyBytes.

// eachElement decodes the elements of a JSON array one by one, and passes them to use, until the first error. Errors call the
// list by its name, and an element by a noun and its number.
func eachElement[T any](array []byte, name, noun string, use func(T) error) error {
	decoder := json.NewDecoder(bytes.NewReader(array))
	decoder.DisallowUnknownFields()
	if first, _ := decoder.Token(); first != json.Delim('[') {
		return fmt.Errorf("%s must be one array", name)
	}
	for number := 1; decoder.More(); number++ {
		var element T
		if err := decoder.Decode(&element); err != nil {
			return fmt.Errorf("%s %d: %w", noun, number, inJSONTerms(err))
		}
		if err := use(element); err != nil {
			return fmt.Errorf("%s %d: %w", noun, number, err)
		}
	}
	return nil
}

// textList is a list without a limit for its length. It stays text, and is decoded anew for each use.
type textList[T any] struct {
	// array is nil if the body lacks the list.
	array  []byte
	length int
}

// set checks that each element of a JSON array decodes, and keeps a copy. The arguments are those of eachElement.
func (l *textList[T]) set(array []byte, name, noun string) error {
	*l = textList[T]{}
	if string(array) == "null" {
		return nil
	}
	err := eachElement(array, name, noun, func(T) error {
		l.length++
		return nil
	})
	if err == nil {
		l.array = bytes.Clone(array)
	}
	return err
}

// all yields the elements.
func (l *textList[T]) all() iter.Seq[T] {
	return func(yield func(T) bool) {
		_ = eachElement(l.array, "", "", func(element T) error { // set has seen that nothing else fails
			if !yield(element) {
				return errEnough
			}
			return nil
		})
	}
}

// errEnough ends eachElement early.
var errEnough = errors.New("no more elements are wanted")
