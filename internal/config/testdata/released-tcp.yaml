# The settings since dc14fa6a. In released.yaml they would change recorded values.
cluster: prod
node_id: n1
transport: tcp
data_dir: data/{node_id}
reap_after: 12h
tcp:
  listen: 0.0.0.0:7948
  advertise: 192.0.2.1:7948
  cert_file: certs/{node_id}.pem
  key_file: certs/{node_id}.key
  ca_file: certs/ca.pem
  insecure: false
  reload_interval: 2m
  post_quantum: true
  inbox_slots: 600
  max_connections: 512
  dial_timeout: 4s
  idle_timeout: 6m
  allow: [10.0.0.0/8]
  deny: [10.9.0.0/16]
