# The configuration of one member. Each member needs another node_id and, on the same host, other
# ports. docs/reference/configuration.md lists all settings.
cluster: cache
node_id: cache-1
seeds: [127.0.0.1:7101, 127.0.0.1:7102, 127.0.0.1:7103] # the same on all members
services:
  http: 127.0.0.1:8101
udp:
  listen: 127.0.0.1:7101
  insecure: true # on one host only: use a key otherwise
