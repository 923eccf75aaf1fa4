package placement

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
)

var update = flag.Bool("update", false, "write the test vectors")

// vectorSeed is the seed of the published vectors.
const vectorSeed = 1

// vectors are examples for implementations of the rule in other languages.
type vectors struct {
	Keys      []keyVector      `json:"keys"`
	Distances []distanceVector `json:"distances"`
	Tables    []tableVector    `json:"tables"`
}

type keyVector struct {
	Key    string `json:"key"`
	Shards int    `json:"shards"`
	Shard  int    `json:"shard"`
}

type distanceVector struct {
	Shards   int    `json:"shards"`
	ID       string `json:"id"`
	Weight   int    `json:"weight"`
	Rank     int    `json:"rank"`
	Shard    int    `json:"shard"`
	Distance string `json:"distance"` // decimal, because JSON has no 64-bit integers
}

type tableVector struct {
	Shards  int            `json:"shards"`
	Copies  int            `json:"copies"`
	Members []memberVector `json:"members"`
	Epoch   string         `json:"epoch"`  // hexadecimal
	Owners  [][]string     `json:"owners"` // for each shard
}

type memberVector struct {
	ID     string `json:"id"`
	Zone   string `json:"zone"`
	Weight int    `json:"weight"`
	Ready  string `json:"ready,omitempty"` // hexadecimal
}

func computeVectors() vectors {
	var v vectors
	for _, key := range []string{"", "a", "user-17", "12345678", "123456789", "zwölf Boxkämpfer", "a key of more than thirty-two bytes"} {
		for _, shards := range []int{1, 10, 4096, maxShards} {
			v.Keys = append(v.Keys, keyVector{key, shards, ShardOf([]byte(key), shards)})
		}
	}
	for _, shards := range []int{1, 5, 4096} {
		for _, m := range []Member{{ID: "n1", Weight: 100}, {ID: "n2", Weight: 1}, {ID: "n3", Weight: 1000}} {
			p := newRanking(m, shards)
			for _, rank := range []int{0, p.ranks() / 2, p.ranks() - 1} {
				v.Distances = append(v.Distances, distanceVector{shards, m.ID, m.Weight, rank, p.shard(rank), fmt.Sprint(p.distance(rank))})
			}
		}
	}
	random := rand.New(rand.NewPCG(vectorSeed, 2))
	for _, size := range []struct {
		shards, copies, members, maxWeight, zones int
		hasHandover                               bool
	}{
		{8, 1, 3, 1, 1, false}, {6, 3, 2, 1, 1, false}, {16, 2, 5, 1, 2, false}, {24, 3, 7, 10, 3, false},
		{40, 4, 9, maxWeight, 3, false}, {500, 2, 4, 2, 1, false}, {20, 1, 5, 1, 1, true}, {20, 2, 5, 1, 2, true},
	} {
		members := randomMembers(random, size.members, size.maxWeight, size.zones)
		if size.hasHandover { // the last member has none
			members[0].Weight = 0
			for i := range members[:len(members)-1] {
				members[i].Ready = ReadySet([]byte{byte(random.Uint32()), byte(random.Uint32()), byte(random.Uint32()) & 15})
			}
		}
		table, err := NewTable(size.shards, size.copies, members)
		if err != nil {
			panic(err)
		}
		t := tableVector{Shards: size.shards, Copies: size.copies, Epoch: fmt.Sprintf("%016x", table.Epoch()), Owners: table.owners}
		for _, m := range table.Members() {
			t.Members = append(t.Members, memberVector{m.ID, m.Zone, m.Weight, fmt.Sprintf("%x", string(m.Ready))})
		}
		v.Tables = append(v.Tables, t)
	}
	return v
}

// A failure means that members of this version and the previous one have different owners in
// equal epochs. Undo the change, or increase ruleVersion and write the vectors with -update.
func TestRuleGivesPublishedResults(t *testing.T) {
	const file = "testdata/vectors.json"
	got, err := json.Marshal(computeVectors())
	if err != nil {
		t.Fatal(err)
	}
	got = append(bytes.ReplaceAll(got, []byte("},{"), []byte("},\n{")), '\n')
	if *update {
		if err := os.WriteFile(file, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("the results differ from %s", file)
	}
}

// The sums are those of amd64. With these sizes, the rule has products of more than 32 bits.
func TestLargeTablesHaveRecordedOwners(t *testing.T) {
	for _, test := range []struct {
		shards, copies, members, maxWeight, zones int
		sum                                       string
	}{
		{512, 3, 5, 100, 1, "0ecf5ad7414e1620"},
		{4096, 3, 50, maxWeight, 3, "01172db6666e3de2"},
		{2000, maxCopies, 300, maxWeight, 5, "25c8faa33009e496"},
		{1 << 16, 1, 3, 1, 1, "e28a666f1d54267d"},
	} {
		members := randomMembers(rand.New(rand.NewPCG(vectorSeed, 3)), test.members, test.maxWeight, test.zones)
		table, err := NewTable(test.shards, test.copies, members)
		if err != nil {
			t.Fatal(err)
		}
		if sum := fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, table.Epoch(), table.owners))); sum != test.sum {
			t.Errorf("the owners of %d shards have the sum %s, want %s", test.shards, sum, test.sum)
		}
	}
}
