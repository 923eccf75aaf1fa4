transport: udp # or quic or tcp
listen: 127.0.0.1:7946
seeds: [127.0.0.1:7946, 127.0.0.1:7947, 127.0.0.1:7948]
data_dir: data
agent: {quorum: {expect: 3}}
udp: {key_file: keys}
tls: {ca_file: certs/ca.pem, cert_file: "certs/{node_id}.pem", key_file: "certs/{node_id}.key"}
