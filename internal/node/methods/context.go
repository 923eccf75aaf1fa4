package methods

import "context"

// DeadlineKey is the key of the virtual deadline in the context of a simulated node.
type DeadlineKey struct{}

// handling is one run of a handler.
type handling struct {
	CallInfo
	pipeline *Pipeline
	caller   string
	headers  headers
	// outlines describes the caller's types, or is nil. takeTrailer sets it.
	outlines []byte
	// job is the one in whose goroutine the handler runs. It is nil for a keyed call of the node's own program.
	job *Job
	// memory is its share of the budget for decoded requests.
	memory int
}

type handlingKey struct{}

// handlingOf returns the run of the handler that has a context, or nil.
func handlingOf(ctx context.Context) *handling {
	h, _ := ctx.Value(handlingKey{}).(*handling)
	return h
}

// handlerContext is the context of a handler.
type handlerContext struct {
	context.Context
	handling
}

// Value implements context.Context.
func (c *handlerContext) Value(key any) any {
	switch key.(type) {
	case handlingKey:
		return &c.handling
	case headersKey:
		return &c.headers
	}
	return c.Context.Value(key)
}

// withoutValues keeps only the deadline and the cancellation of a context, as a call to another member does.
type withoutValues struct{ context.Context }

// Value implements context.Context. Package context asks for a parent through it, to follow its cancellation.
func (c withoutValues) Value(key any) any {
	value := c.Context.Value(key)
	if _, isParent := value.(context.Context); isParent || key == (DeadlineKey{}) {
		return value
	}
	return nil
}

// jobOf returns the job whose handler has a context, or nil.
func jobOf(ctx context.Context) *Job {
	if h := handlingOf(ctx); h != nil {
		return h.job
	}
	return nil
}

// CallerID returns the ID of the caller from the context of a handler, or "".
func CallerID(ctx context.Context) string {
	if h := handlingOf(ctx); h != nil {
		return h.caller
	}
	return ""
}
