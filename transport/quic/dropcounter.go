package quic

import (
	"github.com/quic-go/quic-go/qlog"
	"github.com/quic-go/quic-go/qlogwriter"

	"github.com/hearsay-gossip/hearsay/transport"
)

// dropCounter counts packets that belong to no connection and cannot start one.
// quic-go reports them as trace events. Packets that arrive after the end of their connection
// are not counted, because healthy nodes send them too.
type dropCounter struct{ inbox *transport.Inbox }

var _ qlogwriter.Recorder = dropCounter{}

// RecordEvent implements qlogwriter.Recorder.
func (c dropCounter) RecordEvent(event qlogwriter.Event) {
	dropped, ok := event.(qlog.PacketDropped)
	if !ok {
		return
	}
	switch dropped.Trigger {
	case qlog.PacketDropHeaderParseError:
		c.inbox.CountDrop(transport.DropMalformed)
	case qlog.PacketDropUnexpectedPacket:
		switch dropped.Header.PacketType {
		case qlog.PacketTypeInitial, qlog.PacketTypeRetry, qlog.PacketTypeHandshake: // late answers to a dial
		default:
			c.inbox.CountDrop(transport.DropMalformed)
		}
	case qlog.PacketDropUnsupportedVersion, qlog.PacketDropUnexpectedVersion:
		c.inbox.CountDrop(transport.DropVersion)
	case qlog.PacketDropDOSPrevention:
		c.inbox.CountDrop(transport.DropRateLimited)
	case qlog.PacketDropPayloadDecryptError:
		c.inbox.CountDrop(transport.DropUnauthenticated)
	}
}

// Close implements qlogwriter.Recorder.
func (dropCounter) Close() error { return nil }
