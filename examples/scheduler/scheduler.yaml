# The configuration of one member. Each member needs another node_id and, on the same host, other
# ports. docs/reference/configuration.md lists all settings.
cluster: scheduler
node_id: scheduler-1
seeds: [127.0.0.1:7201, 127.0.0.1:7202, 127.0.0.1:7203] # the same on all members
services:
  http: 127.0.0.1:8201
udp:
  listen: 127.0.0.1:7201
  insecure: true # on one host only: use a key otherwise
