package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// grpcPair is a client and a server of gRPC with their default options, and one TLS connection between them.
type grpcPair struct {
	server *grpc.Server
	client *grpc.ClientConn
}

func openGRPCPair(response []byte) (pair, error) {
	certificate, err := loopbackCertificate()
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AddCert(certificate.Leaf)
	client, err := grpc.NewClient("passthrough:///"+listener.Addr().String(),
		grpc.WithTransportCredentials(credentials.NewClientTLSFromCert(roots, "")), grpc.WithNoProxy())
	if err != nil {
		_ = listener.Close()
		return nil, err
	}
	server := grpc.NewServer(grpc.Creds(credentials.NewServerTLSFromCert(&certificate)))
	server.RegisterService(grpcService(response), nil)
	go func() { _ = server.Serve(listener) }() // if it fails, so do the calls
	return grpcPair{server, client}, nil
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

func (p grpcPair) call(ctx context.Context, request []byte) ([]byte, error) {
	response := new(wrapperspb.BytesValue)
	err := p.client.Invoke(ctx, "/compare/ask", wrapperspb.Bytes(request), response)
	return response.Value, err
}

func (p grpcPair) close() {
	_ = p.client.Close()
	p.server.Stop()
}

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
