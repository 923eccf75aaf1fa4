# One of two hosts loses power, and a handler on the other takes over. A frozen process is as silent as such a host.
printf '#!/bin/sh\ncat >>"$1"\n' >record
chmod +x record
start 1 -on-event 'died: ./record deaths' -on-event 'joined: ./record joins'
eventually test -s deaths # each handler also runs at the start
start 2
exits 0 on 1 wait -members 2
eventually grep n2 joins

kill -STOP "${pids[2]}"
eventually grep '"died".*"n2"' deaths
