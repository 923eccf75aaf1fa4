package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"io"
	"os"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

// bareProtocol is quic-go without hearsay, with its default options. Each call is a stream, on which request and response
// follow their lengths. It shows how much of the cost of calls over QUIC is that of the library.
type bareProtocol struct{}

// bareTLS returns the configuration of a node for both ends of a connection. Like hearsay's, it has mutual authentication, X25519
// and no resumption.
func bareTLS(dir, id string) (*tls.Config, error) {
	certFile, keyFile, caFile := tlsLibrary{dir: dir}.files(id)
	certificate, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		return nil, err
	}
	authority, err := os.ReadFile(caFile)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority) // if it fails, so do the handshakes
	return &tls.Config{
		Certificates: []tls.Certificate{certificate}, RootCAs: roots, ClientCAs: roots, ClientAuth: tls.RequireAndVerifyClientCert,
		ServerName: identity.ServerName(clusterName), NextProtos: []string{"bare"},
		CurvePreferences: []tls.CurveID{tls.X25519}, SessionTicketsDisabled: true,
	}, nil
}

func (bareProtocol) serve(dir string, response []byte) (endpoint, error) {
	config, err := bareTLS(dir, nodeID(0))
	if err != nil {
		return endpoint{}, err
	}
	listener, err := quicgo.ListenAddr("127.0.0.1:0", config, nil)
	if err != nil {
		return endpoint{}, err
	}
	go func() {
		if conn, err := listener.Accept(context.Background()); err == nil {
			answerStreams(conn, response)
		}
	}()
	return endpoint{address: listener.Addr().String(), close: func() { _ = listener.Close() }}, nil
}

// answerStreams answers the calls of a connection until it ends.
func answerStreams(conn *quicgo.Conn, response []byte) {
	for {
		stream, err := conn.AcceptStream(context.Background())
		if err != nil {
			return
		}
		go func() {
			if _, err := readMessage(stream); err == nil {
				_ = writeMessage(stream, response) // if it fails, so does the call
			}
		}()
	}
}

func (bareProtocol) dial(dir, address string) (caller, error) {
	config, err := bareTLS(dir, nodeID(1))
	if err != nil {
		return nil, err
	}
	conn, err := quicgo.DialAddr(context.Background(), address, config, nil)
	if err != nil {
		return nil, err
	}
	return bareCaller{conn}, nil
}

type bareCaller struct{ conn *quicgo.Conn }

func (c bareCaller) call(ctx context.Context, request []byte) ([]byte, error) {
	stream, err := c.conn.OpenStreamSync(ctx)
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	if err := stream.SetDeadline(deadline); err != nil {
		return nil, err
	}
	if err := writeMessage(stream, request); err != nil {
		return nil, err
	}
	return readMessage(stream)
}

func (c bareCaller) close() { _ = c.conn.CloseWithError(0, "") }

// lengthBytes is the size of the length before a message.
const lengthBytes = 4

// headBytes is how much of a message is copied, so that it shares a packet with its length.
const headBytes = 1000

// writeMessage writes a message, and ends its direction of the stream.
func writeMessage(stream io.WriteCloser, message []byte) error {
	cut := min(len(message), headBytes)
	head := append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message[:cut]...)
	for _, part := range [][]byte{head, message[cut:]} {
		if _, err := stream.Write(part); err != nil {
			return err
		}
	}
	return stream.Close()
}

// readMessage reads a message, and the end of the stream, without which quic-go would keep the stream open.
func readMessage(stream io.Reader) ([]byte, error) {
	var length [lengthBytes]byte
	if _, err := io.ReadFull(stream, length[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(length[:])
	if size > bulkBytes {
		return nil, fmt.Errorf("a message of %d bytes is larger than that of any row", size)
	}
	message := make([]byte, size)
	if _, err := io.ReadFull(stream, message); err != nil {
		return nil, err
	}
	_, err := io.Copy(io.Discard, stream)
	return message, err
}
