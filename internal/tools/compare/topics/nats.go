package main

import "github.com/nats-io/nats.go"

func connectNATS(s setup, receive func([]byte)) (client, error) {
	quiet := nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}) // the reports count what a slow consumer loses
	conn, err := nats.Connect("nats://"+s.Address, quiet)
	if err != nil {
		return client{}, err
	}
	if _, err := conn.Subscribe(topicName, func(m *nats.Msg) { receive(m.Data) }); err != nil {
		return client{}, err
	}
	return client{s.Address, func(message []byte) error { return conn.Publish(topicName, message) }}, conn.Flush()
}
