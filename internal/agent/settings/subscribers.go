package settings

import (
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/config"
)

// Subscriber is a message handler: a program that runs for each message of a topic.
type Subscriber struct {
	Topic, Program string
	// OnMissed runs for the notices. If it is empty, Program does.
	OnMissed string
	Timeout  time.Duration
}

// subscriberSettings are the agent's settings for topics: the programs that get their messages, and publishing.
func subscriberSettings(a *Agent) []config.Setting {
	return []config.Setting{
		config.Records("agent.on_message", &a.Subscribers,
			config.RecordForm[Subscriber]{Fields: subscriberFields, Short: splitSubscriber, Check: checkSubscriber},
			"Message handlers: programs to run for each message of a topic. Short form: `TOPIC=PROGRAM`. Flag: `-on-message`."),
		config.Boolean("agent.publisher", &a.IsPublisher,
			"Announce at the start that the agent publishes to topics, so that subscribers get a notice if it is lost. "+
				"Otherwise its first message announces that."),
	}
}

func subscriberFields(s *Subscriber) []config.Setting {
	return []config.Setting{
		config.Text("topic", 1, 90, &s.Topic, "The name of the topic.").Required(),
		config.Program("program", &s.Program, "Program to run for each message, with its arguments.").Required(),
		config.Program("on_missed", &s.OnMissed, "Program to run at the start, and whenever messages may have been missed.").WithDefault("the same program"),
		config.Duration("timeout", 100*time.Millisecond, time.Hour, time.Minute, &s.Timeout, "Time after which a program is stopped and the run counts as failed."),
	}
}

func splitSubscriber(entry string) (map[string]string, error) {
	topic, program, ok := splitNamed(entry)
	if !ok {
		return nil, fmt.Errorf("%q lacks a topic or a program: write it like deploy=./on-deploy", withoutArguments(entry))
	}
	return map[string]string{"topic": topic, "program": program}, nil
}

func checkSubscriber(s *Subscriber, _ []Subscriber) error {
	if !utf8.ValidString(s.Topic) || strings.ContainsFunc(s.Topic, unicode.IsControl) {
		return fmt.Errorf("the topic is %q: give UTF-8 without control characters", s.Topic)
	}
	return nil
}
