# The configuration of one member. Each member needs another node_id and, on the same host, other
# ports. docs/reference/configuration.md lists all settings.
cluster: silences
node_id: silences-1
seeds: [127.0.0.1:7301, 127.0.0.1:7302, 127.0.0.1:7303] # the same on all members
services:
  http: 127.0.0.1:8301
udp:
  listen: 127.0.0.1:7301 # for other hosts, also give key_file
