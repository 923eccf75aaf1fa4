# The settings since 54470bdb, which the transports share. Each transport overrides one of them.
cluster: prod
node_id: n1
transport: quic
additional_transports: [tcp, udp]
listen: 10.0.0.1:7950
tls:
  cert_file: certs/{node_id}.pem
  key_file: certs/{node_id}.key
  ca_file: certs/ca.pem
  crl_file: certs/ca.crl
  reload_interval: 3m
  post_quantum: true
quic:
  reload_interval: 4m
tcp:
  crl_file: certs/tcp.crl
udp:
  listen: 10.0.0.1:7951
  key_file: keys
  jumbo_bytes: 8900
