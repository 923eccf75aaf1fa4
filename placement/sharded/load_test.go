package sharded

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/placement/placementtest"
)

// logKeys is the number of keys to which several writers append, and logWriters the number of writers of each.
const logKeys, logWriters = 3, 2

// load sends the requests of the client, and checks the answers. Most keys have one writer, which replaces and
// deletes their values. To the others, the logs, several writers append at the same time. A later PUT hides a lost
// one, but a lost append stays lost.
type load struct {
	*cluster
	writes placementtest.Writes
	// appended has the confirmed words of each log.
	appended [logKeys][]string
	// losses counts how often each log was lost.
	losses [logKeys]int
	// requests counts the requests, and slowest has the longest time of one that succeeded.
	requests int
	slowest  time.Duration
	writers  int // the functions that still run
	hasEnded bool
}

// load begins to send requests, until settle.
func (c *cluster) load(keys int, maxGap time.Duration) *load {
	l := &load{cluster: c}
	for i := range keys {
		l.repeat(maxGap, func(n int) { l.useKey(fmt.Sprint("key", i), fmt.Sprint(n)) })
	}
	for i := range logKeys * logWriters {
		l.repeat(maxGap, func(n int) { l.useLog(i%logKeys, fmt.Sprint(i, "-", n)) })
	}
	return l
}

func (l *load) repeat(maxGap time.Duration, request func(n int)) {
	l.writers++
	l.client.Go(func() {
		for n := 0; !l.hasEnded; n++ {
			request(n)
			sleep(l.client, time.Duration(l.Rand().Int64N(int64(maxGap))))
		}
		l.writers--
	})
}

// lose notes that the data of some keys is gone. Reads can then find older data or none.
func (l *load) lose(isLost func(key string) bool) {
	for _, key := range l.writes.Keys() {
		if isLost(key) {
			l.writes.Lose(key)
		}
	}
	for log := range logKeys {
		if isLost(fmt.Sprint("log", log)) {
			l.appended[log] = nil
			l.losses[log]++
		}
	}
}

// request sends a request to a member that a load balancer would use.
func (l *load) request(method, key, value string) (body string, err error) {
	var members []string
	for m := range l.client.Members() {
		if m.ID != clientID && m.Available() {
			members = append(members, m.ID)
		}
	}
	if len(members) == 0 {
		return "", errors.New("no member is available")
	}
	begin := l.Now()
	status, body, err := l.send(method, members[l.Rand().IntN(len(members))], key, value)
	l.requests++
	if err != nil || status != http.StatusOK && (method != http.MethodGet || status != http.StatusNotFound) {
		return "", fmt.Errorf("%s %s: %d %s %v", method, key, status, body, err)
	}
	l.slowest = max(l.slowest, l.Now()-begin)
	return body, nil
}

func (l *load) useKey(key, value string) {
	method := http.MethodPut
	switch kind := l.Rand().IntN(10); {
	case kind == 4:
		method, value = http.MethodDelete, ""
	case kind > 4:
		_ = l.readKey(key)
		return
	}
	end := l.writes.Begin(key, value)
	_, err := l.request(method, key, value)
	end(err == nil)
}

// readKey checks the value of a key. The error means that there is no answer.
func (l *load) readKey(key string) error {
	body, err := l.request(http.MethodGet, key, "")
	if wrong := l.writes.Read(key, body); err == nil && wrong != nil {
		l.t.Errorf("%v: %v", l.Now(), wrong)
	}
	return err
}

func (l *load) useLog(log int, word string) {
	losses := l.losses[log]
	if l.Rand().IntN(4) == 0 {
		_ = l.readLog(log)
	} else if _, err := l.request(http.MethodPost, fmt.Sprint("log", log), word+" "); err == nil && l.losses[log] == losses {
		l.appended[log] = append(l.appended[log], word)
	}
}

// readLog checks that a log has each confirmed word, and none twice. The error means that there is no answer.
func (l *load) readLog(log int) error {
	confirmed, losses := l.appended[log], l.losses[log]
	body, err := l.request(http.MethodGet, fmt.Sprint("log", log), "")
	isExact := err == nil && l.losses[log] == losses
	words := slices.Sorted(strings.FieldsSeq(body))
	if len(slices.Compact(slices.Clone(words))) < len(words) {
		l.t.Errorf("%v: log %d has a word twice: %s", l.Now(), log, body)
	}
	for _, word := range confirmed {
		if _, isFound := slices.BinarySearch(words, word); isExact && !isFound {
			l.t.Errorf("%v: log %d lacks the confirmed word %s: %s", l.Now(), log, word, body)
			break
		}
	}
	return err
}

// isUnited reports whether all nodes run and agree.
func (l *load) isUnited() bool {
	for _, n := range l.Nodes() {
		if !n.Joined() || n.Paused() || n.View().Len() < len(l.Nodes()) {
			return false
		}
	}
	return l.Agreed()
}

// isCalm also requires that each shard has its copies, and that no member has yet to enter the placement again.
func (l *load) isCalm() bool {
	for _, s := range l.services {
		if len(s.topology.Load().eligible) < len(l.services) {
			return false
		}
	}
	return l.isUnited() && l.isSettled()
}

// awaitLong waits for a condition. A member that often fails stays out for minutes.
func (l *load) awaitLong(condition func() bool) {
	l.t.Helper()
	if err := l.Until(condition, 10*time.Minute); err != nil {
		l.t.Fatal(err)
	}
}

// settle ends the load, waits until the cluster is calm, and checks all keys and their copies.
func (l *load) settle() {
	l.t.Helper()
	l.hasEnded = true
	l.run(defaultTimeout) // a request without an answer has ended then
	l.awaitLong(func() bool { return l.writers == 0 && l.isCalm() })
	var err error
	l.in(l.client, func() {
		for _, key := range l.writes.Keys() {
			err = errors.Join(err, l.readKey(key))
		}
		for log := range logKeys {
			err = errors.Join(err, l.readLog(log))
		}
	})
	if err != nil {
		l.t.Errorf("in the end: %v", err)
	}
	l.checkCopies()
}
