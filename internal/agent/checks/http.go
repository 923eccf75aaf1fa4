package checks

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
)

const maxCAFileBytes = 1 << 20

var errCertificate = errors.New("the certificate is not accepted")

// statusError is an answer without a status of 2xx or 3xx.
type statusError struct {
	code int
	text string
}

// Error returns the status and the beginning of the body.
func (e *statusError) Error() string { return e.text }

// get uses a new connection, as a new client of the service would. A transport follows no redirect.
func (m *Monitor) get(ctx context.Context, c Check) (output string, err error) {
	request, err := c.request(ctx)
	if err != nil {
		return "", err
	}
	// A transport goes on with a connection after the end of its request. This one ends with the attempt.
	dial := func(_ context.Context, network, address string) (net.Conn, error) {
		connection, err := m.cfg.Dial(ctx, network, address)
		if err == nil {
			context.AfterFunc(ctx, func() { _ = connection.Close() })
		}
		return connection, err
	}
	transport := http.Transport{DialContext: dial, DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: 64 << 10}
	if transport.TLSClientConfig, err = c.tlsConfig(); err != nil {
		return "", err
	}
	answer, err := transport.RoundTrip(request)
	if refusal, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "", fmt.Errorf("%w: %w", errCertificate, refusal.Err)
	}
	if err != nil {
		return "", cmp.Or(ctx.Err(), err)
	}
	defer answer.Body.Close()
	return c.judge(ctx, answer)
}

func (c Check) request(ctx context.Context) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.HTTP, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("User-Agent", "hearsay-check")
	for name, value := range c.Headers {
		request.Header.Set(name, value)
	}
	request.Host = cmp.Or(request.Header.Get("Host"), request.Host)
	return request, nil
}

// tlsConfig reads the CA file each time, so a new one needs no reload.
func (c Check) tlsConfig() (*tls.Config, error) {
	config := &tls.Config{ServerName: c.TLSServerName}
	if c.CAFile == "" {
		return config, nil
	}
	text, err := smallfile.ReadText(c.CAFile, maxCAFileBytes)
	if err != nil {
		return nil, fmt.Errorf("ca_file: %w", err)
	}
	config.RootCAs = x509.NewCertPool()
	if !config.RootCAs.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("ca_file: %s has no certificate: give a PEM file with that of the CA", c.CAFile)
	}
	return config, nil
}

// judge reads an answer. A check with headers keeps no text of the server, which may repeat their secrets.
func (c Check) judge(ctx context.Context, answer *http.Response) (output string, err error) {
	status := answer.Status
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxOutputBytes))
	if len(c.Headers) > 0 {
		status, body = fmt.Sprint(answer.StatusCode, " ", http.StatusText(answer.StatusCode)), nil
	}
	output = strings.TrimSuffix("HTTP "+status+": "+string(body), ": ")
	switch class := answer.StatusCode / 100; {
	case class == 3:
		return "", fmt.Errorf("HTTP %s: checks do not follow redirects: give the final URL", status)
	case class != 2:
		return "", &statusError{answer.StatusCode, output}
	case err != nil:
		return "", cmp.Or(ctx.Err(), err)
	}
	return output, nil
}
