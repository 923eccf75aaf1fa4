// Package decoding checks and measures the messages of applications, in calls and in replicated state.
//
// A message of an application can be dense: valid, but beyond wire.TightLimits. An empty element has 2 bytes, and takes a whole
// struct in memory. A node that keeps an account of such messages learns their memory from [Merge].
//
// A writer learns whether readers accept a value by decoding it as they do. Member state and cluster state need the result
// of that anyway. Calls, topics and maps use the [Checker] of their [Codec].
package decoding
