package handlers

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
)

const (
	// maxJSONBytes limits a response in JSON, which is longer than its encoded message.
	maxJSONBytes = 16 * hearsay.MaxCallBytes
	// maxErrorBytes is how much of an error reaches the caller.
	maxErrorBytes = 1000
)

// setRequest gives a call its request, in the form that the target reads.
func (h *handler) setRequest(c *call, request []byte) error {
	if h.Request == nil {
		c.request, c.maxResponse = request, hearsay.MaxCallBytes
		return nil
	}
	text, err := h.Request.Decode(request)
	if err != nil {
		return fmt.Errorf("the member cannot decode the request: %w", err)
	}
	c.request, c.isJSON, c.maxResponse = append(text, '\n'), true, maxJSONBytes // "read" in a shell needs a whole line
	return nil
}

// responseOf returns the response for the output of a target that has succeeded.
func (h *handler) responseOf(result program.Result) ([]byte, error) {
	switch {
	case result.IsCut():
		return nil, fmt.Errorf("the handler has run to its end, but its response has %d bytes: print at most %d", result.OutputSize, len(result.Output))
	case h.Request == nil:
		return result.Output, nil
	}
	response, err := h.Response.Encode(result.Output)
	if err != nil {
		_, name := h.Response.ProtoDescriptor()
		return nil, fmt.Errorf("the handler has run, but its response is not the JSON of a %s: %w", name, err)
	}
	return response, nil
}

// withOutput adds as much of the end of standard output to an error as reaches the caller.
func withOutput(err error, result program.Result) error {
	const label = "; output: "
	if text := program.LastText(result.OutputEnd, maxErrorBytes-len(err.Error())-len(label)); text != "" {
		return fmt.Errorf("%w%s%s", err, label, text)
	}
	return err
}
