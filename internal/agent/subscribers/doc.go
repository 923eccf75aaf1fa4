// Package subscribers runs the agent's message handlers: a program for each message of a topic, one at a time.
//
// A message that no run has handled with success is followed by a notice, and a notice is repeated until a run for it
// succeeds. Meanwhile, messages wait in the bounded queue of the subscription.
package subscribers
