# After a clean stop of all, a playbook starts one host at a time, and waits for each.
start_in_turn() {
    for n in 1 2 3; do
        start $n $patient -set state_file=n$n.state
        exits 0 on $n wait -members $n
    done
}

start_in_turn
eventually grep ":$PORT3" n1.state
for n in 1 2 3; do stop $n; done
start_in_turn
