cluster: demo
seeds: [127.0.0.1:7946]
data_dir: data/{node_id}
transport: quic
listen: 127.0.0.1:7946
tls:
  ca_file: certs/ca.pem
  cert_file: certs/{node_id}.pem
  key_file: certs/{node_id}.key
