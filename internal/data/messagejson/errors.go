package messagejson

import (
	"errors"
	"fmt"
	"regexp"
)

// ErrTooLarge means that a conversion from JSON has stopped, because the encoding is certain to exceed a limit.
var ErrTooLarge = errors.New("the encoded message is too large")

// stop is the panic that ends a conversion, as at a limit. The methods through which protojson reaches a message cannot return errors.
type stop struct{ err error }

// errorPrefix matches the start of an error of protobuf, which varies its spaces on purpose.
var errorPrefix = regexp.MustCompile(`^proto:[ \x{a0}]`)

// catch is deferred by each function that passes input to the protobuf module. It turns a panic into an error, because the module
// panics for some malformed input, such as a map entry whose second key has another wire type. It also shortens errors, which
// quote input of any length.
func catch(err *error) {
	switch cause := recover().(type) {
	case stop:
		*err = cause.err
	case nil:
		if *err != nil {
			*err = fmt.Errorf("%.300s", errorPrefix.ReplaceAllString((*err).Error(), ""))
		}
	default:
		*err = fmt.Errorf("it is malformed: %.300s", fmt.Sprint(cause))
	}
}
