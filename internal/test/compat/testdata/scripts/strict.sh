# A deployment uses -strict as its gate.
echo "{node_id: n1, seeds: [localhost], labels: {a: b}, udp: {key_file: keys, listen: '127.0.0.1:$PORT1'}}" >node.yaml
gate='hearsay agent -config node.yaml -check -strict'
warned=$(changed 'Every warning now fails it' 0 78)
exits 0 $gate

# Overrides, and the variables of other programs.
exits $warned $gate -join 127.0.0.2
exits $warned $gate -set labels=c=d
exits $warned $gate -id a -id b
exits $(changed 'Give a flag with a text once' 0 2) $gate -config ./node.yaml
exits 0 $gate -log text -log json
for variable in SEEDS=127.0.0.2 VERSION=1 CONFIG=node.yaml DATADIR=data LOG_LEVEL=info KV=true; do
    exits $warned env "HEARSAY_$variable" $gate
done
echo "{zone: of-the-application, hearsay: $(cat node.yaml)}" >shared.yaml
exits $warned hearsay agent -config shared.yaml -check -strict

# Checks that only look mistaken.
exits $warned $gate -set services=web=80,db=81 -health-check web=ttl:1m
exits $warned $gate -health-check 'a=http://127.0.0.1/odata/$Health'
exits 0 $gate -health-check a=ttl:1m -health-check b=ttl:1m

# A placement, with and without leases.
exits $(changed 'Add `owners_only: true`' 0 78) $gate -placement shards=16
exits 0 $gate -placement $(changed 'Add `owners_only: true`' shards=16 shards=16,owners_only=true)
quorum="-placement shards=16 -expect 3 -data-dir $PWD/data"
exits 0 $gate $quorum
exits $(changed 'Then remove `agent.quorum.shards`' 0 78) $gate $quorum -set agent.quorum.shards=quorum

# What only the agent's own host has.
exits 0 $gate -listen 192.0.2.1:7946
exits 0 $gate -dns 192.0.2.1:53
echo '#!/usr/bin/env absent-interpreter' >script
chmod +x script
exits 0 $gate -on-event ./script -handle a=./script -health-check a=./script
seq 100 >kv.db
exits 0 $gate -kv -kv-file kv.db

# The gate still stops mistakes.
for variable in 'CLUSTER=prod # checked' KEY_FILE=keys LABELS_RACK=r1 AGENT_CHECK=a SEED=localhost; do
    exits 78 env "HEARSAY_$variable" $gate
done
exits 78 env hearsay_zone=a $gate
exits 78 $gate -set 'zone=${ZONE}'
exits 78 $gate -set roles=a -set roles=b
exits 78 $gate -set quic.listen=7947
exits 78 $gate -join seed.invalid
exits 78 $gate -on-event ./missing
echo '{' >damaged
exits 78 $gate -set state_file=damaged
: >empty.yaml
exits 78 hearsay agent -config empty.yaml -listen "127.0.0.1:$PORT1" -check -strict
chmod 644 keys
exits 78 $gate
