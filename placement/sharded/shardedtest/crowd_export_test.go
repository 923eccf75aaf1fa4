package shardedtest_test

import (
	"bytes"
	"context"
	"fmt"
	"strconv"

	"github.com/hearsay-gossip/hearsay/internal/data/backupfile"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/wire"
)

// During an export, a member writes rounds: it raises the keys of a chain to the number of the round, one after the other. A round
// begins when the last key has the number before. So at any instant, the values fall along the chain, by at most 1 in all.

const (
	chainKeys = 5
	// chainPrefix sorts after all other keys of a crowd.
	chainPrefix = "round"
)

var raiseText = sharded.NewUpdate("raise", func(item *sharded.Item[wire.StringValue], least *wire.Int64Value) (*wire.Int64Value, error) {
	number := max(numberIn(item.Value), least.Value)
	item.Value = &wire.StringValue{Value: strconv.FormatInt(number, 10)}
	return &wire.Int64Value{Value: number}, nil
})

func numberIn(value *wire.StringValue) int64 {
	number, _ := strconv.ParseInt(value.GetValue(), 10, 64) // a missing key has 0
	return number
}

// writeChain writes rounds until a write fails, or it is told to end.
func (c *crowd) writeChain(m *crowdMember, mustEnd func() bool) {
	for key, round := chainKeys-1, int64(0); !mustEnd(); key = (key + 1) % chainKeys {
		got, err := raiseText.Call(context.Background(), m.texts, fmt.Sprint(chainPrefix, key), &wire.Int64Value{Value: round})
		if err != nil {
			return
		} else if key == chainKeys-1 {
			round, c.lastRound = got.Value+1, max(c.lastRound, got.Value)
		}
	}
}

// sendExport checks that an export has the chain of one instant during the call.
func (c *crowd) sendExport(m *crowdMember, mustSucceed bool) {
	isOver, roundBefore := false, c.lastRound
	m.open += 2
	m.Go(func() {
		c.writeChain(m, func() bool { return isOver })
		m.open--
	})
	m.Go(func() {
		var file bytes.Buffer
		_, err := m.texts.Export(context.Background(), &file)
		isOver = true
		m.open--
		if err != nil && mustSucceed {
			c.t.Errorf("%v: the export at %v has failed: %v", c.Now(), m, err)
		}
		chain, readErr := chainIn(file.Bytes())
		if (err == nil) != (readErr == nil) {
			c.t.Errorf("%v: the export at %v has the error %v, and its file %v", c.Now(), m, err, readErr)
		}
		for i := 1; i < chainKeys && readErr == nil; i++ {
			if chain[i] > chain[i-1] || chain[i] < max(chain[0]-1, roundBefore) {
				c.t.Errorf("%v: the export at %v has the chain %v, after round %d", c.Now(), m, chain, roundBefore)
			}
		}
	})
}

func chainIn(export []byte) (chain [chainKeys]int64, _ error) {
	file, err := backupfile.Open(bytes.NewReader(export))
	if err != nil {
		return chain, err
	}
	err = file.Each(func(r backupfile.Record) error {
		var value wire.StringValue
		err := value.Unmarshal(r.Message)
		if number, isOfChain := bytes.CutPrefix(r.Key, []byte(chainPrefix)); isOfChain {
			chain[number[0]-'0'] = numberIn(&value)
		}
		return err
	})
	return chain, err
}
