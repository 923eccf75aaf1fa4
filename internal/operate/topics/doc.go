// Package topics is package topic for clients that are not Go programs. Their payloads are plain bytes, or JSON for a
// topic whose type the agent knows. A subscriber also gets JSON by the types of other members.
// The admin API and the agent's message handlers share it.
package topics
