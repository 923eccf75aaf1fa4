# A rolling restart, with the seed last.
for n in 1 2 3; do start $n $patient -set state_file=n$n.state; done
exits 0 on 1 wait -members 3

for n in 3 2 1; do
    stop $n
    start $n $patient -set state_file=n$n.state
    exits 0 on $n wait -members 3
done
exits 0 on 1 members

exits 0 on 3 leave
exits 0 wait "${pids[3]}"
exits 1 on 3 status
