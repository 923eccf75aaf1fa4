# A pipeline checks the configurations of other hosts. 192.0.2.1 stands for their address, and gets no traffic.
check() { hearsay agent -check -id other -key keys -listen "127.0.0.1:$PORT2" "$@"; }

exits 0 check
exits 0 check -set advertise=192.0.2.1:7946
exits 0 check -listen 192.0.2.1:7946
exits 0 check -metrics 192.0.2.1:9746
exits 78 check -key missing
exits 78 check -set probe_intervall=1s
exits 2 check -no-such-flag

# Another program on the pipeline's host has the port.
start 1 -metrics "127.0.0.1:$PORT3"
exits 0 check -admin "unix://$PWD/other.sock" -metrics "127.0.0.1:$PORT3"

exits 0 check -set state_file=node.state
exits 1 test -e node.state
