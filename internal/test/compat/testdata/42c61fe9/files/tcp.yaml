cluster: released
node_id: n1
transport: tcp
probe_interval: 100ms
state_file: "{node_id}.state"
tcp:
  listen: 127.0.0.1:0
  cert_file: certs/{node_id}.pem
  key_file: certs/{node_id}.key
  ca_file: certs/ca.pem
