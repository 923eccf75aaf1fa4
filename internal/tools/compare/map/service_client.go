//go:build linux

package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
)

// This file has the clients of the HTTP service. They do without http.Client, whose goroutines would take about as much of the
// machine as the service does, and so make the rates of all systems look alike.

// OpenHTTP makes the worker a client of the services at some addresses.
func (w *Worker) OpenHTTP(addresses []string, _ *none) error {
	var services httpClient
	for _, address := range addresses {
		services = append(services, newPool(func() (*httpConn, error) { return dialHTTP(address) }))
	}
	w.db = services
	return nil
}

// httpClient is the database of the services. It sends each request to a random one, as a load balancer does.
type httpClient []pool[*httpConn]

func (c httpClient) put(_ context.Context, key string, value []byte) error {
	_, err := c.request(http.MethodPut, key, value)
	return err
}

func (c httpClient) get(_ context.Context, key string) (int, error) {
	return c.request(http.MethodGet, key, nil)
}

// request returns the length of the answer.
func (c httpClient) request(method, key string, body []byte) (size int, err error) {
	err = c[rand.IntN(len(c))].withConn(func(conn *httpConn) error {
		size, err = conn.roundTrip(method, key, body)
		return err
	})
	return size, err
}

// httpConn is a connection to a service.
type httpConn struct {
	net.Conn
	// responses reads from it.
	responses *bufio.Reader
	// request is the buffer of the last write.
	request []byte
}

func dialHTTP(address string) (*httpConn, error) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	return &httpConn{Conn: conn, responses: bufio.NewReader(conn)}, nil
}

func (c *httpConn) roundTrip(method, key string, body []byte) (size int, err error) {
	const head = "%s /values/%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n"
	c.request = append(fmt.Appendf(c.request[:0], head, method, key, len(body)), body...)
	if _, err := c.Write(c.request); err != nil {
		return 0, err
	}
	response, err := http.ReadResponse(c.responses, nil)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(response.Body) // the status is enough if this fails
		return 0, fmt.Errorf("the answer to %s is %s: %s", method, response.Status, text)
	}
	read, err := io.Copy(io.Discard, response.Body)
	return int(read), err
}
