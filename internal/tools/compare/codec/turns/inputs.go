package turns

// This file has a small and a large input for each message type, with the fields that its users commonly set.

import (
	"fmt"
	"strings"
)

// Gossip compares the codecs on hearsay.v1.Envelope. The large input fills most of a datagram.
func Gossip[O, T any, PO Ours[O], PT Theirs[T]]() ([]Row, error) {
	return compare[O, T, PO, PT](gossip(1, 0), gossip(10, 0))
}

// ReusedGossip compares them on decoding into an envelope that had the changes of other members.
func ReusedGossip[O, T any, PO Ours[O], PT Pooled[T]]() ([]Row, error) {
	return compareReuse[O, T, PO, PT]([2]input{gossip(1, 0), gossip(1, 20)}, [2]input{gossip(10, 0), gossip(10, 20)})
}

// Traces compares them on OpenTelemetry's TracesData, which has many small messages with text.
func Traces[O, T any, PO Ours[O], PT Theirs[T]]() ([]Row, error) {
	return compare[O, T, PO, PT](traces(1), traces(100))
}

// Metrics compares them on OpenTelemetry's MetricsData, which has packed numbers and optional fields.
func Metrics[O, T any, PO Ours[O], PT Theirs[T]]() ([]Row, error) {
	return compare[O, T, PO, PT](metrics(1), metrics(100))
}

// History compares them on Temporal's History, whose events have a oneof of more than 50 messages, and maps.
func History[O, T any, PO Ours[O], PT Theirs[T]]() ([]Row, error) {
	return compare[O, T, PO, PT](history(5), history(500))
}

// Channels compares them on GetTopChannelsResponse of gRPC's channelz, which has counters and timestamps.
func Channels[O, T any, PO Ours[O], PT Theirs[T]]() ([]Row, error) {
	return compare[O, T, PO, PT](channels(1), channels(100))
}

// joined returns the texts of the numbers below count.
func joined(count int, text func(i int) string) string {
	var all strings.Builder
	for i := range count {
		all.WriteString(text(i) + "\n")
	}
	return all.String()
}

func counted(count int, noun string) string {
	if count == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", count, noun)
}

func timestamp(i int) string {
	return fmt.Sprintf("{seconds: %d nanos: %d}", 1_790_000_000+i, 123_456_789+i)
}

// gossip returns an envelope with count records and as many changes of state. first is the number of the first member.
func gossip(count, first int) input {
	records := joined(count, func(i int) string {
		// The owner's part is encoded already: an endpoint, a status, the wire versions and a zone.
		const owner = `\x0a\x0e\x0a\x03udp\x12\x04\x0a\x00\x00\x%02x\x18\x8a\x3e\x10\x02\x18\x01\x20\x01\x32\x05eu-1a`
		return fmt.Sprintf(`records {id: "node-%05d.dc1" generation: %d incarnation: 3 version: %d state_version: 40
			owner: "`+owner+`"}`, first+i, 0xdecade00+first+i, 7+i, first+i)
	})
	changes := joined(count, func(i int) string {
		return fmt.Sprintf(`changes {field: 2 key: "service-%03d" version: %d value: "weight=%03d,zone=eu-1a"}`, first+i, 41+i, first+i)
	})
	return input{"Gossip, " + counted(count, "record") + " and " + counted(count, "change"), fmt.Sprintf(`
		sender: 0x1122334455667788 generation: 0xdecade00 incarnation: 3 sequence: %d digest: 0x0123456789abcdef
		delta {from: 4711 to: %d %s}
		state {owner: 0x1122334455667788 generation: 0xdecade00 type: 0xfeedface from: 40 to: %d %s}`,
		1000+first, 4711+count, records, 40+count, changes)}
}

func attributes(count, seed int) string {
	return joined(count, func(i int) string {
		if i%3 == 2 {
			return fmt.Sprintf(`attributes {key: "http.attribute.%d" value {int_value: %d}}`, i, 200+seed)
		}
		return fmt.Sprintf(`attributes {key: "http.attribute.%d" value {string_value: "/api/v1/orders/%d"}}`, i, 31*seed+i)
	})
}

func traces(count int) input {
	spans := joined(count, func(i int) string {
		return fmt.Sprintf(`spans {
			trace_id: "%016[1]d" span_id: "%08[1]d" parent_span_id: "%08[1]d" flags: 1 name: "GET /orders/%[1]d" kind: SPAN_KIND_SERVER
			start_time_unix_nano: 1790000000000000000 end_time_unix_nano: 1790000000005000000 %s
			events {time_unix_nano: 1790000000001000000 name: "sent" %s} status {code: STATUS_CODE_OK}}`,
			i, attributes(8, i), attributes(2, i))
	})
	return input{"OpenTelemetry, " + counted(count, "span"), fmt.Sprintf(
		`resource_spans {resource {%s} scope_spans {scope {name: "net/http" version: "1.2.3"} %s}}`, attributes(5, 0), spans)}
}

func metrics(count int) input {
	histograms := joined(count, func(i int) string {
		buckets := joined(15, func(j int) string { return fmt.Sprintf("bucket_counts: %d explicit_bounds: %d.5", i*j, j) })
		return fmt.Sprintf(`metrics {name: "http.duration.%d" unit: "s" histogram {
			aggregation_temporality: AGGREGATION_TEMPORALITY_CUMULATIVE
			data_points {time_unix_nano: 1790000000000000000 count: 99 sum: 3.5 min: 0.01 max: 16 %s %s bucket_counts: 1}}}`,
			i, attributes(3, i), buckets)
	})
	return input{"OpenTelemetry, " + counted(count, "histogram"), fmt.Sprintf(
		`resource_metrics {resource {%s} scope_metrics {%s}}`, attributes(5, 0), histograms)}
}

// history returns the events of a workflow that runs one activity after the other.
func history(count int) input {
	return input{"Temporal, " + counted(count, "event"), joined(count, func(i int) string {
		const queue = `task_queue {name: "orders" kind: TASK_QUEUE_KIND_NORMAL} start_to_close_timeout {seconds: 10}`
		origin := fmt.Sprintf(`scheduled_event_id: %d identity: "4711@worker"`, i)
		payloads := fmt.Sprintf(`{payloads {metadata {key: "encoding" value: "json/plain"} metadata {key: "type" value: "Order"}
			data: '{"order":%d,"customer":"somebody","total":12.5}'}}`, i)
		event := [...]struct{ kind, attributes string }{
			{"workflow_task_scheduled", queue + ` attempt: 1`},
			{"workflow_task_started", origin + ` request_id: "0b5c7a52-7c0e-4f0b-9d1e-5a2f6f1c9e11"`},
			{"workflow_task_completed", fmt.Sprintf(`%s started_event_id: %d`, origin, i)},
			{"activity_task_scheduled", fmt.Sprintf(`%s activity_id: "%d" activity_type {name: "Charge"} input %s`, queue, i, payloads)},
			{"activity_task_completed", origin + ` result ` + payloads},
		}[i%5]
		return fmt.Sprintf(`events {event_id: %d event_time %s event_type: EVENT_TYPE_%s task_id: %d %s_event_attributes {%s}}`,
			i+1, timestamp(i), strings.ToUpper(event.kind), 1<<20+i, event.kind, event.attributes)
	})}
}

func channels(count int) input {
	return input{"gRPC channelz, " + counted(count, "channel"), "end: true " + joined(count, func(i int) string {
		events := joined(4, func(j int) string {
			return fmt.Sprintf(`events {description: "Subchannel created" severity: CT_INFO timestamp %s
				subchannel_ref {subchannel_id: %d}}`, timestamp(j), 1000+4*i+j)
		})
		subchannels := joined(4, func(j int) string { return fmt.Sprintf("subchannel_ref {subchannel_id: %d}", 1000+4*i+j) })
		return fmt.Sprintf(`channel {ref {channel_id: %d name: "orders-%[1]d"} data {
			state {state: READY} target: "dns:///orders-%[1]d.shop.svc:443"
			calls_started: 120345 calls_succeeded: 120300 calls_failed: 41 last_call_started_timestamp %s
			trace {num_events_logged: 4 creation_timestamp %[2]s %s}} %s}`, i+1, timestamp(i), events, subchannels)
	})}
}
