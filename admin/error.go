package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
)

// Code identifies an error for programs. Codes are stable; messages are not.
type Code string

// The codes.
const (
	// CodeNotFound: the endpoint does not exist.
	CodeNotFound Code = "not_found"
	// CodeMethod: the endpoint does not support the method. The header Allow lists
	// the supported ones.
	CodeMethod Code = "method_not_allowed"
	// CodeContentType: the content type of the body is not application/json, or for an import application/octet-stream.
	CodeContentType Code = "content_type"
	// CodeTooLarge: the body is larger than MaxBodyBytes, MaxCallBodyBytes or MaxKVBodyBytes, the request of a call
	// is larger than hearsay.MaxCallBytes, or a message, or a key, an entry or an update of cluster state is too large.
	CodeTooLarge Code = "too_large"
	// CodeBadRequest: the body or a parameter is invalid.
	CodeBadRequest Code = "bad_request"
	// CodeBadHost: the Host header of a TCP request is not this host. A web page
	// in a browser can cause such requests.
	CodeBadHost Code = "bad_host"
	// CodeForeignOrigin: a browser has sent the request for a web page of another origin.
	CodeForeignOrigin Code = "foreign_origin"
	// CodeReadOnly: the request is for a ReadOnlyHandler, which does not have the endpoint.
	CodeReadOnly Code = "read_only"
	// CodeUnknownMember: the node does not know the member.
	CodeUnknownMember Code = "unknown_member"
	// CodeUnknownPlacement: no member has opened the placement, or the node cannot compute its owners.
	CodeUnknownPlacement Code = "unknown_placement"
	// CodeNotDead is hearsay.ErrNotDead.
	CodeNotDead Code = "not_dead"
	// CodeInvalidQuarantine is hearsay.ErrInvalidQuarantine.
	CodeInvalidQuarantine Code = "invalid_quarantine"
	// CodeNotQuarantined is hearsay.ErrNotQuarantined.
	CodeNotQuarantined Code = "not_quarantined"
	// CodeObserver is hearsay.ErrObserver.
	CodeObserver Code = "observer"
	// CodeRefused: the node rejected the change, for example because it exceeds
	// the state budget. No change was made.
	CodeRefused Code = "refused"
	// CodeEnded is hearsay.ErrClosed: the node has stopped.
	CodeEnded Code = "ended"
	// CodeStopping: the node still runs, but no longer serves the request, because it drains or leaves. Ask another node.
	// It matches hearsay.ErrClosed.
	CodeStopping Code = "stopping"
	// CodeBusy: too many requests are waiting, or too many streams are open.
	CodeBusy Code = "busy"
	// CodeTimeout: the request was not completed in time. The change may still be
	// made.
	CodeTimeout Code = "timeout"
	// CodeNoKV: the node serves no cluster state, because it has no Config.ClusterState.
	CodeNoKV Code = "no_kv"
	// CodeNotLoaded is clusterstate.ErrNotLoaded. Reads get it, too.
	CodeNotLoaded Code = "not_loaded"
	// CodeUnknownKey: the key has neither a value nor a counter.
	CodeUnknownKey Code = "unknown_key"
	// CodeUnknownField: no running member describes the field of cluster state, or it has no keys to clear.
	CodeUnknownField Code = "unknown_field"
	// CodeUnknownMap: no running member offers the sharded map.
	CodeUnknownMap Code = "unknown_map"
	// CodeConflict: the key of a sharded map has another version than if_version. Nothing was written.
	CodeConflict Code = "conflict"
	// CodeFull is clusterstate.ErrFull.
	CodeFull Code = "full"
	// CodeTooFew is clusterstate.ErrTooFew. The writes were applied and are not rolled back.
	CodeTooFew Code = "too_few"
	// CodeUnconfirmed: the wait for other members has failed for another reason. It matches clusterstate.ErrUnconfirmed.
	// The writes were applied and are not rolled back. Those of a sharded map may or may not take effect.
	CodeUnconfirmed Code = "unconfirmed"
	// CodeNotSaved: the agent made the change, but could not write it to its changes file.
	CodeNotSaved Code = "not_saved"
	// CodePending means that the node does not know its cluster yet, and so cannot tell which members match or own a key.
	CodePending Code = "pending"
	// CodeLockLost means that a lock cannot be renewed. Stop the work before the last lease ends, and then release the lock.
	CodeLockLost Code = "lock_lost"
	// CodeLockHeld means that a lock has another holder, and that the request was not to wait for it.
	CodeLockHeld Code = "lock_held"
	// CodeNoQuorum means that the node is not set up to take part in a quorum.
	CodeNoQuorum Code = "no_quorum"
	// CodeNoMatch means that no live member matches the filter of a call, so none was called.
	CodeNoMatch Code = "no_match"
)

// httpStatuses are the HTTP statuses of the codes.
var httpStatuses = map[Code]int{
	CodeNotFound:          http.StatusNotFound,
	CodeMethod:            http.StatusMethodNotAllowed,
	CodeContentType:       http.StatusUnsupportedMediaType,
	CodeTooLarge:          http.StatusRequestEntityTooLarge,
	CodeBadRequest:        http.StatusBadRequest,
	CodeForeignOrigin:     http.StatusForbidden,
	CodeReadOnly:          http.StatusForbidden,
	CodeBadHost:           http.StatusMisdirectedRequest,
	CodeUnknownMember:     http.StatusNotFound,
	CodeUnknownPlacement:  http.StatusNotFound,
	CodeNotDead:           http.StatusConflict,
	CodeInvalidQuarantine: http.StatusBadRequest,
	CodeNotQuarantined:    http.StatusConflict,
	CodeObserver:          http.StatusConflict,
	CodeRefused:           http.StatusUnprocessableEntity,
	CodeEnded:             http.StatusConflict,
	CodeStopping:          http.StatusServiceUnavailable,
	CodeBusy:              http.StatusServiceUnavailable,
	CodeTimeout:           http.StatusGatewayTimeout,
	CodeNoKV:              http.StatusNotImplemented,
	CodeNotLoaded:         http.StatusServiceUnavailable,
	CodeUnknownKey:        http.StatusNotFound,
	CodeUnknownField:      http.StatusNotFound,
	CodeUnknownMap:        http.StatusNotFound,
	CodeConflict:          http.StatusConflict,
	CodeFull:              http.StatusInsufficientStorage,
	CodeTooFew:            http.StatusConflict,
	CodeUnconfirmed:       http.StatusGatewayTimeout,
	CodeNotSaved:          http.StatusInsufficientStorage,
	CodePending:           http.StatusServiceUnavailable,
	CodeLockLost:          http.StatusConflict,
	CodeLockHeld:          http.StatusConflict,
	CodeNoQuorum:          http.StatusNotImplemented,
	CodeNoMatch:           http.StatusNotFound,
}

// sentinels are the Go errors of the codes.
var sentinels = map[Code]error{
	CodeNotDead:           hearsay.ErrNotDead,
	CodeInvalidQuarantine: hearsay.ErrInvalidQuarantine,
	CodeNotQuarantined:    hearsay.ErrNotQuarantined,
	CodeObserver:          hearsay.ErrObserver,
	CodeEnded:             hearsay.ErrClosed,
	CodeStopping:          hearsay.ErrClosed,
	CodeTimeout:           context.DeadlineExceeded,
	CodeNotLoaded:         clusterstate.ErrNotLoaded,
	CodeFull:              clusterstate.ErrFull,
	CodeTooFew:            clusterstate.ErrTooFew,
	CodeUnconfirmed:       clusterstate.ErrUnconfirmed,
}

// Error is the error with which a node answers a request. If package hearsay
// or clusterstate has an error for the code, errors.Is finds it.
type Error struct {
	Code    Code   `json:"code"`
	Message string `json:"error"`
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// Unwrap returns the error of package hearsay or clusterstate for the code, or nil.
func (e *Error) Unwrap() error { return sentinels[e.Code] }

func newError(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// errorOf converts any error to an *Error.
func errorOf(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	for _, code := range []Code{CodeNotDead, CodeInvalidQuarantine, CodeNotQuarantined, CodeObserver, CodeEnded, CodeNotLoaded, CodeFull, CodeTimeout} {
		if errors.Is(err, sentinels[code]) {
			return &Error{Code: code, Message: messageOf(err)}
		}
	}
	if errors.Is(err, context.Canceled) { // the client has disconnected, or the server is stopping
		return &Error{Code: CodeTimeout, Message: messageOf(err)}
	}
	return &Error{Code: CodeRefused, Message: messageOf(err)}
}

var packagePrefixes = regexp.MustCompile(`^((hearsay|membership|clusterstate|quorum|state|replica|topic): )+`)

// messageOf returns the text of an error without its Go package prefix, which means nothing to an HTTP client.
func messageOf(err error) string { return packagePrefixes.ReplaceAllString(err.Error(), "") }
