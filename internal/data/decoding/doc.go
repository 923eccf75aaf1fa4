// Package decoding has the limits for the messages of applications, in calls and in replicated state.
//
// The default limits of package wire grow with the input, which suits the messages of the protocol. A message of
// an application can be dense: valid, but beyond these limits. An empty element has 2 bytes, and takes a whole struct
// in memory. [Unmarshal] tries the default limits first, and those of [Merge] after wire.ErrLimit.
//
// A writer learns whether readers accept a value by decoding it as they do. Member state and cluster state need the result
// of that anyway. Calls, topics and maps use a [Checker].
package decoding
