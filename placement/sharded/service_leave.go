package sharded
