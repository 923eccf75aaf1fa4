// Package journal lists the members whose state has changed in a replica, for readers that look now and then. A reader
// keeps only a position, so it need not unsubscribe, and a slow one costs no memory.
//
// Journal has functions in place of methods, because replicas embed it and would export them.
package journal
