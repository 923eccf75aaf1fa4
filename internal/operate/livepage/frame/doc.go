// Package frame computes the data that the web UI draws: the members of a cluster
// as one or several of its nodes see them, and the changes since the last frame. It is
// independent of HTTP, because the simulator in the browser uses it, too.
package frame
