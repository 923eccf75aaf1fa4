package sim

import "math/rand/v2"

// golden is 2⁶⁴ divided by the golden ratio: the increment of SplitMix64.
const golden = 0x9e3779b97f4a7c15

// mix64 is the finalizer of SplitMix64 (Steele, Lea, Flood, OOPSLA 2014).
func mix64(x uint64) uint64 {
	x += golden
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// streamSeed derives the seed of the random stream of a node and purpose. With
// separate streams, one more draw for one purpose leaves all others unchanged. Node
// −1 is the cluster itself.
func streamSeed[N int | int64](seed uint64, purpose string, node N) [2]uint64 {
	hash := mix64(seed)
	for i := range len(purpose) {
		hash = mix64(hash ^ uint64(purpose[i]))
	}
	hash = mix64(hash ^ uint64(int64(node)))
	return [2]uint64{hash, mix64(hash)}
}

func stream[N int | int64](seed uint64, purpose string, node N) *rand.Rand {
	s := streamSeed(seed, purpose, node)
	return rand.New(rand.NewPCG(s[0], s[1]))
}
