package config

import (
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/notation"
)

// subscriberSettings are the agent's settings for the programs that get the messages of topics.
func subscriberSettings() []setting {
	return []setting{
		records("agent.on_message", func(s *Settings) *[]settings.Subscriber { return &s.agent.Subscribers },
			recordForm[settings.Subscriber]{fields: subscriberFields, short: splitSubscriber, check: checkSubscriber},
			"Message handlers: programs to run for each message of a topic. Short form: `TOPIC=PROGRAM`. Flag: `-on-message`."),
	}
}

func subscriberFields(s *settings.Subscriber) []setting {
	return []setting{
		text("topic", 1, 90, at(&s.Topic), "The name of the topic.").required(),
		text("program", 1, 4096, at(&s.Program), "Program to run for each message, with its arguments.").required(),
		text("on_missed", 1, 4096, at(&s.OnMissed), "Program to run at the start, and whenever messages may have been missed.").withDefault("the same program"),
		duration("timeout", 100*time.Millisecond, time.Hour, time.Minute, at(&s.Timeout), "Time after which a program is killed and the run counts as failed."),
	}
}

func splitSubscriber(entry string) (map[string]string, error) {
	topic, program, _ := strings.Cut(entry, "=")
	topic, program = strings.TrimSpace(topic), strings.TrimSpace(program)
	if topic == "" || program == "" {
		return nil, fmt.Errorf("%q lacks a topic or a program: write it like deploy=./on-deploy", notation.Abridge(entry))
	}
	return map[string]string{"topic": topic, "program": program}, nil
}

func checkSubscriber(s *settings.Subscriber, _ []settings.Subscriber) error {
	if !utf8.ValidString(s.Topic) || strings.ContainsFunc(s.Topic, unicode.IsControl) {
		return fmt.Errorf("the topic is %q: give UTF-8 without control characters", s.Topic)
	}
	return nil
}
