// Package examples contains programs to read and to run. The [index] says what each one shows, and how to run it.
//
// [index]: https://github.com/hearsay-gossip/hearsay/blob/main/examples/README.md
package examples
