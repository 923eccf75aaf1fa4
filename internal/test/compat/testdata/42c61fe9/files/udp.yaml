cluster: released
node_id: n1
transport: udp
probe_interval: 100ms
state_file: "{node_id}.state"
udp:
  listen: 127.0.0.1:0
  key_file: keys
