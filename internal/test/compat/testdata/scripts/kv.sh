# Scripts share values, which survive a restart.
start 1 $patient -kv -kv-file n1.db
start 2 $patient -kv $(changed 'agent.kv_ephemeral' '' '-set agent.kv_ephemeral=true')
exits 0 on 1 wait -members 2

exits 0 on 1 kv set colour green
eventually on 2 kv get colour
prints green on 2 kv get colour
exits 1 on 2 kv get absent

stop 2
stop 1
start 1 -kv -kv-file n1.db
exits 0 on 1 wait
prints green on 1 kv get colour
exits 0 on 1 kv remove colour
exits 1 on 1 kv get colour
