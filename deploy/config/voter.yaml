# For three hosts, which then decide who holds a lock or a shard.
agent:
  quorum:
    expect: 3
