package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"os"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
	"github.com/hearsay-gossip/hearsay/wire"
)

// protocol starts the two ends of calls on loopback. They share a folder with certificates.
type protocol interface {
	// serve starts a receiver that answers each request with the same response.
	serve(dir string, response []byte) (endpoint, error)
	dial(dir, address string) (caller, error)
}

type caller interface {
	// call returns the response to a request. It is safe for concurrent use.
	call(ctx context.Context, request []byte) (response []byte, err error)
	close()
}

// endpoint is the receiver of a pair.
type endpoint struct {
	address string
	close   func()
	// cpu returns the CPU time of the receiver's process. It is nil if that is this process.
	cpu func() (time.Duration, error)
}

// pair is a caller with its receiver.
type pair struct {
	caller   caller
	receiver endpoint
	dir      string
}

func openPair(using protocol, response []byte) (p pair, err error) {
	if p.dir, err = os.MkdirTemp("", "certificates"); err != nil {
		return p, err
	}
	defer func() {
		if err != nil {
			p.close()
		}
	}()
	if err = (tlsLibrary{dir: p.dir}).issue(2); err != nil {
		return p, err
	}
	if p.receiver, err = using.serve(p.dir, response); err != nil {
		return p, err
	}
	p.caller, err = using.dial(p.dir, p.receiver.address)
	return p, err
}

// cpu returns the CPU time of both ends.
func (p pair) cpu() (used time.Duration, err error) {
	if p.receiver.cpu != nil {
		used, err = p.receiver.cpu()
	}
	return used + rusage.CPU(), err
}

func (p pair) close() {
	if p.caller != nil {
		p.caller.close()
	}
	if p.receiver.close != nil {
		p.receiver.close()
	}
	_ = os.RemoveAll(p.dir)
}

// hearsayProtocol is a cluster of two members. Its value is nameHearsay, nameQUIC or nameTCP.
type hearsayProtocol string

func (p hearsayProtocol) library(dir string) library {
	key := sha256.Sum256([]byte(dir)) // any key that both ends know
	switch p {
	case nameHearsay:
		return hearsayLibrary{key: key[:]}
	case nameJumbo:
		return hearsayLibrary{key: key[:], jumboBytes: bounds.MaxUDPJumboBytes}
	}
	return tlsLibrary{name: string(p), dir: dir}
}

func (p hearsayProtocol) serve(dir string, response []byte) (endpoint, error) {
	m, err := p.library(dir).start(nodeID(0), "")
	if err != nil {
		return endpoint{}, err
	}
	node := m.(*hearsayMember).node
	if err := askMethod.Handle(node, func(context.Context, *wire.BytesValue) (*wire.BytesValue, error) {
		return &wire.BytesValue{Value: response}, nil
	}); err != nil {
		return endpoint{}, errors.Join(err, node.Close())
	}
	return endpoint{address: m.address(), close: func() { _ = node.Close() }}, nil
}

func (p hearsayProtocol) dial(dir, address string) (caller, error) {
	m, err := p.library(dir).start(nodeID(1), address)
	if err != nil {
		return nil, err
	}
	c := hearsayCaller{m.(*hearsayMember).node, nodeID(0)}
	if await(time.Now(), callLimit, []func() bool{func() bool { return m.seesAll(2) }})[0] == never {
		c.close()
		return nil, errors.New("the caller does not see the receiver")
	}
	return c, nil
}

type hearsayCaller struct {
	node     *hearsay.Node
	receiver string
}

func (c hearsayCaller) call(ctx context.Context, request []byte) ([]byte, error) {
	response, err := askMethod.Call(ctx, c.node, c.receiver, &wire.BytesValue{Value: request})
	if err != nil {
		return nil, err
	}
	return response.Value, nil
}

func (c hearsayCaller) close() { _ = c.node.Close() }
