package transporttest

// A mock transport alone never gets a delta, because no peer answers the node's join. This file puts the mock in front of a
// real transport, so that real members answer and a test scripts no protocol.

import (
	"errors"

	"github.com/hearsay-gossip/hearsay/transport"
)

// Watch returns an opener whose transport passes each envelope to the Send of mock first, and calls no other method of mock.
// If that returns an error, such as transport.ErrQueueFull, the envelope is refused. Otherwise the transport of opener sends it.
//
// A node also sends probes and other envelopes, so let the last expectation of a generated mock accept them all:
//
//	link.EXPECT().Send(gomock.Any()).AnyTimes()
func Watch(opener transport.Opener, mock transport.Transport) transport.Opener {
	return watchingOpener{opener: opener, mock: mock}
}

type watchingOpener struct {
	opener transport.Opener
	mock   transport.Transport
}

// Open implements transport.Opener.
func (o watchingOpener) Open(local transport.LocalNode) (transport.Transport, error) {
	opened, err := o.opener.Open(local)
	if err != nil {
		return nil, err
	}
	return watchedTransport{Transport: opened, mock: o.mock}, nil
}

type watchedTransport struct {
	transport.Transport
	mock transport.Transport
}

// Send implements transport.Transport, whose errors are all of type *SendError.
func (w watchedTransport) Send(out transport.Outbound) error {
	err := w.mock.Send(out)
	if err == nil {
		return w.Transport.Send(out)
	}
	if _, isSendError := errors.AsType[*transport.SendError](err); isSendError {
		return err
	}
	return &transport.SendError{Target: out.Target, Err: err}
}
