package membership

import "testing"

// A node repeats a question once for a challenge. Otherwise a host that copies each question to a second
// node, and returns the challenges of both, would cause a storm of questions without an end.
func TestRepeatedQuestionIsNotRepeatedAgain(t *testing.T) {
	c := formed(t, 84, 3, nil)
	n, peer := c.nodes[0], c.nodes[1]
	for _, kind := range []questionKind{questionBuckets, questionRequest} {
		challenge := peer.header()
		challenge.Challenge = make([]byte, tokenBytes)
		challenge.Ack = n.expect(kind, peer.key, peer.at)
		repeated := c.ask(n, peer.at, challenge)
		if len(repeated) != 1 {
			t.Fatalf("kind %d: the first challenge causes %+v", kind, repeated)
		}
		challenge.Ack = repeated[0].Sequence
		if again := c.ask(n, peer.at, challenge); len(again) > 0 {
			t.Errorf("kind %d: the second challenge causes %+v", kind, again)
		}
	}
}
