// Command bridge is a member on hearsaymemberlist. It prints what it gets from the others in each way that memberlist has.
// The tests build it in that module, with today's code and with that of each release.
//
//	bridge NAME TEXT MODE [SEED...]
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hearsay-gossip/hearsay/hearsaymemberlist"
)

// delegate sends its text, and prints each text of others once.
type delegate struct {
	text    []byte
	printed sync.Map
}

func (d *delegate) print(way string, text []byte) {
	line := way + " " + string(text)
	if _, isRepeated := d.printed.LoadOrStore(line, true); !isRepeated {
		fmt.Println(line)
	}
}

func (d *delegate) NodeMeta(int) []byte                  { return d.text }
func (d *delegate) GetBroadcasts(_, _ int) [][]byte      { return [][]byte{d.text} }
func (d *delegate) LocalState(bool) []byte               { return d.text }
func (d *delegate) AckPayload() []byte                   { return d.text }
func (d *delegate) NotifyMsg(text []byte)                { d.print("broadcast", text) }
func (d *delegate) MergeRemoteState(text []byte, _ bool) { d.print("state", text) }
func (d *delegate) NotifyJoin(n *memberlist.Node)        { d.print("meta", n.Meta) }
func (d *delegate) NotifyUpdate(n *memberlist.Node)      { d.print("meta", n.Meta) }
func (d *delegate) NotifyLeave(n *memberlist.Node)       { d.print("left", n.Meta) }

func (d *delegate) NotifyPingComplete(_ *memberlist.Node, _ time.Duration, text []byte) {
	d.print("ping", text)
}

func main() {
	terminated, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	name, d, mode, seeds := os.Args[1], &delegate{text: []byte(os.Args[2])}, os.Args[3], os.Args[4:]
	conf := memberlist.DefaultLANConfig()
	conf.Name, conf.BindAddr, conf.BindPort = name, "127.0.0.1", 0
	conf.Label, conf.SecretKey = "released", []byte("0123456789abcdef")
	conf.Delegate, conf.Events, conf.Ping = d, d, d
	conf.PushPullInterval = time.Second
	conf.SuspicionMult = 100 // a machine that stalls causes no death
	list, err := hearsaymemberlist.Options{Mode: hearsaymemberlist.Mode(mode)}.Create(conf)
	must(err)
	if len(seeds) > 0 {
		_, err = list.Join(seeds)
		must(err)
	}
	fmt.Println("joined at", list.LocalNode().Address())
	<-terminated.Done()
	must(list.Leave(100 * time.Second))
	must(list.Shutdown())
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
