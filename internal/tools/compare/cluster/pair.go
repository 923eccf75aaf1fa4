package main

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/wire"
)

// pair is a caller and a receiver in this process, on loopback. The receiver answers each request with the same
// response.
type pair interface {
	// call returns the response to a request. It is safe for concurrent use.
	call(ctx context.Context, request []byte) (response []byte, err error)
	close()
}

// hearsayPair is a cluster of two members.
type hearsayPair struct {
	caller, receiver *hearsay.Node
	dir              string // has the certificates; empty over UDP
}

func openUDPPair(response []byte) (pair, error) {
	p := new(hearsayPair)
	return p, p.start(openLibrary(nameHearsay, true), response)
}

func openQUICPair(response []byte) (pair, error) { return openTLSPair(nameQUIC, response) }
func openTCPPair(response []byte) (pair, error)  { return openTLSPair(nameTCP, response) }

func openTLSPair(name string, response []byte) (pair, error) {
	dir, err := os.MkdirTemp("", "certificates")
	if err != nil {
		return nil, err
	}
	p, library := &hearsayPair{dir: dir}, tlsLibrary{name: name, dir: dir}
	if err := library.issue(2); err != nil {
		p.close()
		return nil, err
	}
	return p, p.start(library, response)
}

// start starts both members, and waits until they see each other. If that fails, it closes p.
func (p *hearsayPair) start(l library, response []byte) (err error) {
	defer func() {
		if err != nil {
			p.close()
		}
	}()
	receiver, err := l.start(nodeID(0), "")
	if err != nil {
		return err
	}
	p.receiver = receiver.(*hearsayMember).node
	caller, err := l.start(nodeID(1), receiver.address())
	if err != nil {
		return err
	}
	p.caller = caller.(*hearsayMember).node
	joined := func() bool { return caller.seesAll(2) && receiver.seesAll(2) }
	if await(time.Now(), callLimit, []func() bool{joined})[0] == never {
		return errors.New("the members do not see each other")
	}
	return askMethod.Handle(p.receiver, func(context.Context, *wire.BytesValue) (*wire.BytesValue, error) {
		return &wire.BytesValue{Value: response}, nil
	})
}

func (p *hearsayPair) call(ctx context.Context, request []byte) ([]byte, error) {
	response, err := askMethod.Call(ctx, p.caller, p.receiver.ID(), &wire.BytesValue{Value: request})
	if err != nil {
		return nil, err
	}
	return response.Value, nil
}

func (p *hearsayPair) close() {
	for _, n := range []*hearsay.Node{p.caller, p.receiver} {
		if n != nil {
			_ = n.Close()
		}
	}
	if p.dir != "" {
		_ = os.RemoveAll(p.dir)
	}
}
