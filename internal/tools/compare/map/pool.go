//go:build linux

package main

import "io"

// pool gives each running request a connection of its own, for the clients of Redis and of HTTP. It is safe for concurrent use.
type pool[Conn io.Closer] struct {
	// dial opens a connection.
	dial func() (Conn, error)
	// idle has the unused connections.
	idle chan Conn
}

func newPool[Conn io.Closer](dial func() (Conn, error)) pool[Conn] {
	return pool[Conn]{dial, make(chan Conn, maxClients)}
}

func (p pool[Conn]) withConn(use func(Conn) error) (err error) {
	var conn Conn
	select {
	case conn = <-p.idle:
	default:
		conn, err = p.dial()
		if err != nil {
			return err
		}
	}
	if err := use(conn); err != nil {
		_ = conn.Close() // it may have unread replies
		return err
	}
	p.idle <- conn
	return nil
}
