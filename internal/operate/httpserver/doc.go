// Package httpserver is the HTTP server of the packages status and admin. It limits the number of connections, and the
// time and the size of headers.
package httpserver
