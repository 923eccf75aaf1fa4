# All settings of the releases up to 0.3. Most values differ from the defaults.
cluster: prod
node_id: n1
zone: eu-1
services:
  http: 8080
  grpc: 10.0.0.1:9090
observer: false
takeover: true
transport: udp
additional_transports: [quic]
seeds: [seed-1.example.com:7946, "[2001:db8::1]:7946"]
seeds_file: seeds
seed_interval: 45s
advertise: 192.0.2.1:7946
state_file: state/{node_id}.json
roles: [db, cache]
labels: {shard: "7", rack: r2}
app_version: 1.2.3
state_budget: 2MiB
state_memory: 128MiB
tombstone_retention: 2h
tick_interval: 500ms
probe_interval: 2s
gossip_interval: 300ms
topology_interval: 250ms
pause_tolerance: 8s
udp:
  listen: 10.0.0.1:7946
  advertise: 192.0.2.1:7946
  key_file: keys
  reload_interval: 20s
  insecure: false
  plaintext: accept
  senders: 1000
  unknown_source_rate: 500
  max_datagram_bytes: 1100
  receive_max_bytes: 1300
  send_queue: 512
  read_buffer_bytes: 1MiB
  write_buffer_bytes: 2MiB
  inbox_slots: 2048
  allow: [10.0.0.0/8, 2001:db8::1]
  deny: [10.9.0.0/16]
quic:
  listen: 10.0.0.1:7947
  advertise: 192.0.2.1:7947
  cert_file: certs/{node_id}.pem
  key_file: certs/{node_id}.key
  ca_file: certs/ca.pem
  reload_interval: 2m
  post_quantum: true
  handshake_rate: 100
  max_datagram_bytes: 1000
  max_envelope_bytes: 128KiB
  inbox_slots: 512
  queue_envelopes: 32
  queue_bytes: 32KiB
  queue_expiry: 2s
  stream_bytes: 8MiB
  stream_timeout: 4s
  max_connections: 1024
  max_dials_in_flight: 16
  dial_timeout: 3s
  backoff_min: 100ms
  backoff_max: 20s
  idle_timeout: 5m
  keep_alive: 1m
  allow: [10.0.0.0/8]
  deny: [10.9.0.0/16]
memory:
  address: 10.0.0.7:7946
  interval: 2ms
  seed: 42
  latency: 3ms
  spread: 1ms
  loss: 0.01
  duplicate: 0.02
  report_unreachable: true
  datagram_budget: 1000
  max_envelope_bytes: 32KiB
  queue_envelopes: 1000
  inbox_slots: 500
  allow: [10.0.0.0/8]
  deny: [10.9.0.0/16]
# Since 7ee42df.
start_alone_after: 5m
# Since d4a7459.
quick_return: true
