package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
)

// receiverVariable makes this program a receiver. Its value is a receiverPlan.
const receiverVariable = "COMPARE_RECEIVER"

type receiverPlan struct {
	Column, Dir   string
	ResponseBytes int
}

// apart is the protocol of a column, with the receiver in a child process. The two ends then share no scheduler and no heap.
type apart speedColumn

// inTwoProcesses returns the columns with their receivers apart.
func inTwoProcesses(columns []speedColumn) []speedColumn {
	columns = slices.Clone(columns)
	for i, c := range columns {
		columns[i].protocol = apart(c)
	}
	return columns
}

func (a apart) serve(dir string, response []byte) (endpoint, error) {
	planned, err := json.Marshal(receiverPlan{a.name, dir, len(response)})
	if err != nil {
		return endpoint{}, err
	}
	child, err := process.StartPiped(process.Self(receiverVariable + "=" + string(planned)))
	if err != nil {
		return endpoint{}, err
	}
	answers := json.NewDecoder(child.Output)
	r := endpoint{close: child.Kill, cpu: func() (used time.Duration, err error) {
		if _, err = fmt.Fprintln(child.Input); err == nil {
			err = answers.Decode(&used)
		}
		return used, err
	}}
	if err := answers.Decode(&r.address); err != nil {
		child.Kill()
		return endpoint{}, fmt.Errorf("start the receiver: %w: %s", err, child.Log())
	}
	return r, nil
}

// receiveIfChild does not return in a process that apart has started.
func receiveIfChild() {
	planned := os.Getenv(receiverVariable)
	if planned == "" {
		return
	}
	if err := receive(planned); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// receive prints the address of a receiver, and then its CPU time for each line of the input.
func receive(planned string) error {
	var p receiverPlan
	if err := json.Unmarshal([]byte(planned), &p); err != nil {
		return err
	}
	i := slices.IndexFunc(speedColumns, func(c speedColumn) bool { return c.name == p.Column })
	if i < 0 {
		return fmt.Errorf("there is no column %q", p.Column)
	}
	r, err := speedColumns[i].serve(p.Dir, randomBytes(p.ResponseBytes))
	if err != nil {
		return err
	}
	defer r.close()
	answers, questions := json.NewEncoder(os.Stdout), bufio.NewScanner(os.Stdin)
	for err = answers.Encode(r.address); err == nil && questions.Scan(); {
		err = answers.Encode(rusage.CPU())
	}
	return err
}
