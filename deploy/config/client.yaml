# For each host that uses locks or shards, but must not vote. Do not combine it with voter.yaml.
agent:
  quorum:
    client: true
