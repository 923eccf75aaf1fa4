package subscribers

import (
	"cmp"

	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/operate/topics"
)

// Subscriber is a message handler. Create it with [New].
type Subscriber struct {
	settings            settings.Subscriber
	dir                 string
	topic               topics.Topic
	onMessage, onMissed program.Program
}

// New returns the subscriber for an entry of the configuration. dir is that of program.Parse. New reads no file.
func New(entry settings.Subscriber, topic topics.Topic, dir string) (Subscriber, error) {
	onMessage, err := program.Parse(entry.Program, dir)
	if err != nil {
		return Subscriber{}, err
	}
	onMissed, err := program.Parse(cmp.Or(entry.OnMissed, entry.Program), dir)
	return Subscriber{entry, dir, topic, onMessage, onMissed}, err
}

// Check returns an error if a program cannot run.
func (s Subscriber) Check() error { return cmp.Or(s.onMessage.Check(), s.onMissed.Check()) }

func (s Subscriber) equals(other Subscriber) bool {
	return s.settings == other.settings && s.dir == other.dir
}

// job returns what to run for a message or a notice.
func (s Subscriber) job(m topics.Message) (program.Program, program.Job) {
	p, event := s.onMessage, "message"
	if m.Missed {
		p, event = s.onMissed, "missed"
	}
	return p, program.Job{
		Input: m.Payload, Timeout: s.settings.Timeout, Series: s.settings.Topic + "=" + s.settings.Program,
		Variables: map[program.Variable]string{"EVENT": event, "TOPIC": s.settings.Topic, "SENDER": m.Sender},
	}
}
