transport: udp
cluster: demo
listen: 127.0.0.1:7946
seeds: [127.0.0.1:7946]
data_dir: data/{node_id}
udp: # UDP encrypts with a key that all members share
  key_file: keys
tls: # QUIC and TCP have a certificate for each member
  ca_file: certs/ca.pem
  cert_file: certs/{node_id}.pem
  key_file: certs/{node_id}.key
