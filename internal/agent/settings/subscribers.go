package settings

import "time"

// Subscriber is a message handler: a program that runs for each message of a topic.
type Subscriber struct {
	Topic, Program string
	// OnMissed runs for the notices. If it is empty, Program does.
	OnMissed string
	Timeout  time.Duration
}
