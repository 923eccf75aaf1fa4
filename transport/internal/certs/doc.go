// Package certs loads, checks and reloads the certificate files of the transports with mutual TLS.
package certs
