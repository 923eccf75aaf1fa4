// Package buffers reuses the memory of calls.
//
// A buffer has one owner, who may pass it on. Only the owner may call [Put], and need not: so a buffer that reaches the code of an
// application is simply never put back.
package buffers
