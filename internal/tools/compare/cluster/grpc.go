package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// grpcProtocol is a client and a server of gRPC with their default options, and one TLS connection between them.
type grpcProtocol struct{}

const grpcCertificateFile = "grpc.pem"

func (grpcProtocol) serve(dir string, response []byte) (endpoint, error) {
	certificate, err := loopbackCertificate()
	if err != nil {
		return endpoint{}, err
	}
	encoded := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Leaf.Raw})
	if err := os.WriteFile(filepath.Join(dir, grpcCertificateFile), encoded, 0o600); err != nil {
		return endpoint{}, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return endpoint{}, err
	}
	server := grpc.NewServer(grpc.Creds(credentials.NewServerTLSFromCert(&certificate)))
	server.RegisterService(grpcService(response), nil)
	go func() { _ = server.Serve(listener) }() // if it fails, so do the calls
	return endpoint{address: listener.Addr().String(), close: server.Stop}, nil
}

func (grpcProtocol) dial(dir, address string) (caller, error) {
	trusted, err := credentials.NewClientTLSFromFile(filepath.Join(dir, grpcCertificateFile), "")
	if err != nil {
		return nil, err
	}
	client, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(trusted), grpc.WithNoProxy())
	if err != nil {
		return nil, err
	}
	return grpcCaller{client}, nil
}

// grpcService returns what protoc-gen-go-grpc generates for a service with one unary method.
func grpcService(response []byte) *grpc.ServiceDesc {
	handle := func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		request := new(wrapperspb.BytesValue)
		if err := decode(request); err != nil {
			return nil, err
		}
		return wrapperspb.Bytes(response), nil
	}
	return &grpc.ServiceDesc{ServiceName: "compare", Methods: []grpc.MethodDesc{{MethodName: "ask", Handler: handle}}}
}

type grpcCaller struct{ client *grpc.ClientConn }

func (c grpcCaller) call(ctx context.Context, request []byte) ([]byte, error) {
	response := new(wrapperspb.BytesValue)
	err := c.client.Invoke(ctx, "/compare/ask", wrapperspb.Bytes(request), response)
	return response.Value, err
}

func (c grpcCaller) close() { _ = c.client.Close() }

// loopbackCertificate returns a self-signed certificate for 127.0.0.1.
func loopbackCertificate() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: time.Now().Add(24 * time.Hour)}
	encoded, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, err
	}
	leaf, err := x509.ParseCertificate(encoded)
	return tls.Certificate{Certificate: [][]byte{encoded}, PrivateKey: key, Leaf: leaf}, err
}
