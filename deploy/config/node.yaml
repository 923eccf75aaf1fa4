# For every host. The agent merges all .yaml files in /etc/hearsay in the order of their names.
# Change these settings here. Others, such as the seeds, can have a file of their own.
data_dir: /var/lib/hearsay
udp:
  key_file: keys
agent:
  kv: true
  dns: 8600 # for this host only
  metrics: ":9746" # for all hosts
