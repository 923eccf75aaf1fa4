package sim

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
)

// Handle makes a handler serve the HTTP requests to the node, until the process stops. Call it in
// Options.Main, in place of http.Serve. Each request runs as a function started by Node.Go, so the
// handler can wait, and a panic fails the run. Handle does nothing if the node does not run.
func (n *Node) Handle(handler http.Handler) {
	if n.process != nil {
		n.process.web = handler
	}
}

// Client returns an HTTP client that sends requests from this node to others. The host of a URL is a
// node ID, or the address of a service of the node, as in Member.Service:
//
//	response, err := n.Client().Get("http://n2/status")
//
// Requests and answers take the links between the nodes, with their latency, loss, partitions and cuts. In a
// function started by Node.Go, time passes until the answer arrives. A request without an answer fails after a
// second, or when its context is done. The target may have handled it: the answer was lost. A paused target
// handles it later, with a cancelled context. While the handler of a reachable target works, only the context
// limits the time. If the request never reached the target, the error matches a *net.OpError with the Op "dial",
// as on real sockets.
//
// Elsewhere, such as in the test or in a timer, a request takes no time, and its handler cannot wait. It
// fails at once without an answer.
//
// A response arrives only when its handler has returned. For a stream, see Cluster.Stream in package apptest.
//
// Leave Timeout of the client empty, because it is in real time. Use Node.WithTimeout.
func (n *Node) Client() *http.Client { return &http.Client{Transport: roundTripper{n}} }

// silence is the time after which a request without an answer fails.
const silence = time.Second

// Errors of a request.
var (
	errNoAnswer = errors.New("no answer")
	errReset    = errors.New("connection reset: the target has crashed")
	// These mean that the target has not received the request.
	errNoPath  = sim.DialError(errNoAnswer)
	errRefused = sim.DialError(errors.New("connection refused"))
)

// roundTripper sends the requests of a node.
type roundTripper struct{ from *Node }

// RoundTrip implements http.RoundTripper.
func (t roundTripper) RoundTrip(request *http.Request) (*http.Response, error) {
	var sent bytes.Buffer
	if err := request.Write(&sent); err != nil { // it also closes the body
		return nil, err
	}
	received, err := http.ReadRequest(bufio.NewReader(&sent))
	if err != nil {
		return nil, err
	}
	received.RemoteAddr = t.from.address().String()
	to := t.from.cluster.find(request.URL.Hostname(), request.URL.Port())
	if to == nil {
		return nil, fmt.Errorf("sim: no node or service has the address %s", request.URL.Host)
	}
	e := &exchange{from: t.from, to: to, request: received}
	if t.from.cluster.running == nil {
		e.callNow()
	} else if err := e.call(request.Context()); err != nil {
		return nil, err
	}
	if e.err != nil {
		return nil, fmt.Errorf("sim: request from %v to %v: %w", e.from, e.to, e.err)
	}
	e.response.Request = request
	return e.response, nil
}

// find returns the node with an ID, or with a service at an address, or nil.
func (c *Cluster) find(host, port string) *Node {
	if n := c.Node(host); n != nil {
		return n
	}
	address, err := netip.ParseAddrPort(host + ":" + port)
	if err != nil {
		return nil
	}
	for _, n := range slices.Backward(c.nodes) {
		self, _ := n.View().Get(n.ID())
		for _, service := range self.Services {
			if service.Address.Port() == address.Port() && n.node.External().Addr() == address.Addr() {
				return n
			}
		}
	}
	return nil
}

// exchange is a request and its answer.
type exchange struct {
	from, to *Node
	request  *http.Request
	delivery delivery
	// server is the process that handles the request. It is nil before and after that.
	server *process
	// isDone reports whether the sender has response or err.
	isDone   bool
	response *http.Response
	err      error
	// stop ends the context of the handler.
	stop context.CancelFunc
}

// delivery says whether a request reaches a handler.
type delivery uint8

const (
	deliveryUnderWay delivery = iota
	deliveryDone
	deliveryNever
)

func (e *exchange) isListening() bool { return e.to.process != nil && e.to.process.web != nil }

func (e *exchange) end(response *http.Response, err error) {
	if !e.isDone {
		e.isDone, e.response, e.err = true, response, err
	}
}

// travel draws the travel time of a message. ok is false if it does not arrive.
func (e *exchange) travel(from, to *Node) (delay time.Duration, ok bool) {
	c := e.from.cluster
	return c.sim.Network().TravelBetween(from.node, to.node, c.webRand)
}

// connects draws the travel time of the request. It needs both directions, as TCP does.
func (e *exchange) connects() (delay time.Duration, ok bool) {
	delay, ok = e.travel(e.from, e.to)
	_, isBackOpen := e.travel(e.to, e.from)
	return delay, ok && isBackOpen
}

// callNow handles the request without letting time pass.
func (e *exchange) callNow() {
	_, ok := e.connects()
	p := e.to.process
	switch {
	case !ok:
		e.end(nil, errNoPath)
	case e.to.Paused():
		e.end(nil, errNoAnswer)
	case !e.isListening():
		e.end(nil, errRefused)
	default:
		response, err := serve(p.web, e.request)
		if _, ok := e.travel(e.to, e.from); !ok {
			err = errNoAnswer
		}
		if p.hasCrashed {
			err = errReset
		}
		e.end(response, err)
	}
}

// call sends the request and waits for the answer.
func (e *exchange) call(ctx context.Context) error {
	if _, err := e.from.waiting(ctx); err != nil {
		return err
	}
	var handling context.Context
	handling, e.stop = context.WithCancel(context.Background())
	e.request = e.request.WithContext(handling)
	if delay, ok := e.connects(); ok {
		e.from.cluster.after(delay, e.arrive)
	} else {
		e.delivery = deliveryNever
		e.lose(errNoPath)
	}
	defer e.giveUp()
	err := e.from.Await(ctx, func() bool { return e.isDone || e.server != nil && e.server.hasCrashed })
	if err != nil {
		return e.interrupt(err)
	}
	e.end(nil, errReset) // unless there is an answer
	return nil
}

// interrupt returns the error of a request whose sender has stopped waiting.
func (e *exchange) interrupt(cause error) error {
	if e.delivery == deliveryUnderWay && !e.isListening() {
		e.delivery = deliveryNever // also if the target starts before it arrives
	}
	if e.delivery == deliveryNever {
		return sim.DialError(cause)
	}
	return cause
}

// giveUp ends the context of the handler if the sender has no answer, and the target learns that the
// sender has closed the connection. A paused target learns it before it handles the request.
func (e *exchange) giveUp() {
	if e.response != nil {
		return
	}
	if delay, ok := e.travel(e.from, e.to); ok {
		e.from.cluster.after(delay, e.stop)
	}
}

// after calls do after a time.
func (c *Cluster) after(d time.Duration, do func()) {
	c.sim.AfterFunc(d, func() error { do(); return c.runErr })
}

// lose makes the request fail if no answer arrives within a second.
func (e *exchange) lose(err error) {
	e.from.cluster.after(silence, func() { e.end(nil, err) })
}

// arrive handles the request at its target.
func (e *exchange) arrive() {
	if e.delivery == deliveryNever || !e.isListening() {
		e.delivery = deliveryNever
		e.answer(nil, errRefused)
		return
	}
	if e.to.Paused() {
		e.lose(errNoAnswer)
	}
	p := e.to.process
	e.server, e.delivery = p, deliveryDone
	handler := p.web // the process can close its port before the function begins
	p.start(func() {
		defer e.stop()
		response, err := serve(handler, e.request)
		e.server = nil
		e.answer(response, err)
	})
}

// answer sends the answer back.
func (e *exchange) answer(response *http.Response, err error) {
	if delay, ok := e.travel(e.to, e.from); ok {
		e.from.cluster.after(delay, func() { e.end(response, err) })
	} else {
		e.lose(errNoAnswer)
	}
}

func serve(handler http.Handler, request *http.Request) (response *http.Response, err error) {
	defer func() {
		if cause := recover(); cause == http.ErrAbortHandler {
			err = errors.New("the handler has aborted the answer")
		} else if cause != nil {
			panic(cause)
		}
	}()
	recorder := httptest.NewRecorder()
	// As from a real server. A sharded service checks the server's handler.
	ctx := context.WithValue(request.Context(), http.ServerContextKey, &http.Server{Handler: handler})
	handler.ServeHTTP(recorder, request.WithContext(ctx))
	response = recorder.Result()
	response.ContentLength = int64(recorder.Body.Len())
	if request.Method == http.MethodHead {
		response.Body = http.NoBody
	}
	return response, nil
}
