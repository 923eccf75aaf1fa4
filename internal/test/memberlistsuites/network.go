package main

import "os"

// setUp prepares a new network namespace, and runs its arguments there. Alertmanager needs a
// private address, and serf's mDNS an interface with multicast. Both ends of the pair of
// interfaces stay in the namespace, so no packet leaves it.
const setUp = `set -e
PATH=$PATH:/usr/sbin:/sbin
ip link set lo up
ip link add near type veth peer name far
ip address add 10.0.0.1/24 dev near
ip link set far up
ip link set near up
ip route add 224.0.0.0/4 dev near
exec "$@"`

// isolation returns the words that run a command in its own network namespace. If the machine
// cannot do that, it returns the reason.
func isolation() ([]string, error) {
	prefix := []string{"unshare", "--net"}
	if os.Geteuid() != 0 {
		prefix = append(prefix, "--map-root-user")
	}
	prefix = append(prefix, "sh", "-c", setUp, "sh")
	if _, err := output("", prefix[0], append(prefix[1:], "true")...); err != nil {
		return nil, err
	}
	return prefix, nil
}
