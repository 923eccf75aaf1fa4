// Package topics is package topic for clients that are not Go programs. Their payloads are plain bytes, or JSON for a
// topic whose type the agent or another member knows. The admin API and the agent's message handlers share it.
package topics
