# Sourced by each script, in an empty directory, with one version of hearsay in the PATH.
# RELEASE is its commit, or "today". PORT1 to PORT3 are free ports of 127.0.0.1. PATIENCE ends a command that hangs.
set -eu
umask 077
export HEARSAY_ADMIN=unix://$PWD/n1.sock
hearsay keygen -file keys >/dev/null

failures=0
finish() {
    local code=$?
    kill -KILL $(jobs -p) 2>/dev/null || true
    [ $code = 0 ] && [ $failures = 0 ] && exit 0
    tail -n 30 ./*.log 2>/dev/null
    exit 1
}
trap finish EXIT

fail() {
    echo "FAIL: $*"
    failures=$((failures + 1))
}

# exits CODE COMMAND... compares the exit code of a command, and keeps its output in the file out.
exits() {
    local want=$1 code=0
    shift
    "$@" >out 2>errors || code=$?
    [ $code = "$want" ] || fail "$*: exit code $code, want $want: $(cat errors)"
}

# prints TEXT COMMAND... compares the output of a command that succeeds.
prints() {
    local want=$1
    shift
    exits 0 "$@"
    [ "$(cat out)" = "$want" ] || fail "$*: printed '$(head -c 500 out)', want '$want'"
}

# changed WORDS BEFORE NOW prints NOW for today's command if an upgrade step in the changelog has the words, and otherwise BEFORE.
changed() { if [[ $RELEASE = today && $UPGRADE_STEPS = *"$1"* ]]; then echo "$3"; else echo "$2"; fi; }

# eventually COMMAND... waits until a command succeeds. The test ends a script that hangs.
eventually() {
    echo "waiting for: $*"
    until "$@" >/dev/null 2>&1; do sleep 0.2; done
}

# on N ARGUMENT... runs a command for the agent nN.
on() { hearsay "${@:2}" -admin "unix://$PWD/n$1.sock" -timeout "$PATIENCE"; }

# start N FLAG... starts the agent nN. The seed is n1.
start() {
    local port=PORT$1
    echo "{cluster: scripts, node_id: n$1, seeds: ['127.0.0.1:$PORT1'], udp: {key_file: keys, listen: '127.0.0.1:${!port}'}}" >"n$1.yaml"
    hearsay agent -config "n$1.yaml" -admin "unix://$PWD/n$1.sock" -leave-timeout "$PATIENCE" "${@:2}" >>"n$1.log" 2>&1 &
    pids[$1]=$!
    eventually on "$1" status
}

# stop N stops an agent as a service manager does.
stop() {
    kill "${pids[$1]}"
    exits 0 wait "${pids[$1]}"
}

# With these flags, a machine that stalls causes no death.
patient='-set pause_tolerance=100s'
