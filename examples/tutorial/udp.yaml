cluster: demo
seeds: [127.0.0.1:7946]
data_dir: data/{node_id}
transport: udp
listen: 127.0.0.1:7946
