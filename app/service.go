package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app/internal/member"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/operate/stopping"
	"github.com/hearsay-gossip/hearsay/internal/system/logqueue"
)

// readyInterval is how often a starting member checks whether it can log that it is ready.
const readyInterval = 100 * time.Millisecond

// closeTimeout is how long the end of a member waits for its stores.
const closeTimeout = 3 * time.Second

// servicePart is the part of the daemon that runs the program's start function, and serves its handler. It starts after cluster
// state and the quorum, and before readiness is served.
type servicePart struct {
	start  func(*App) (http.Handler, error)
	config *daemon.Config
	// backup is the file of -restore, or empty. refusal is why it cannot be restored.
	backup  string
	refusal atomic.Pointer[error]
	// running and member are nil until Start.
	running *daemon.Running
	member  *member.Member
	// server is nil unless the start function has returned a handler.
	server *server
}

// Prepare implements daemon.Part.
func (p *servicePart) Prepare(c *daemon.Config) error {
	p.config = c
	if p.backup != "" && !c.Agent.Quorum.IsOn() {
		return fmt.Errorf("-restore: %w", errNoQuorum)
	}
	return nil
}

// Start implements daemon.Part.
func (p *servicePart) Start(ctx context.Context, r *daemon.Running) error {
	p.running = r
	stopping.SetOwnTimeout(r.Node, r.Admin.LeaveTimeout)
	p.member = member.New(r.Node, r.Admin.ClusterState)
	if err := p.awaitRestore(); err != nil {
		return err
	}
	handler, err := p.start(&App{AnyNode: r.Node, State: r.Admin.ClusterState, Quorum: r.Quorum})
	if err == nil && handler != nil {
		err = p.openServer(ctx, p.member.Routes(handler))
	}
	if err != nil {
		// The program may have opened a server already. The node may have failed, and a stop would then run no step.
		ctx, cancel := context.WithTimeout(ctx, r.Admin.LeaveTimeout/2)
		defer cancel()
		p.member.RunRemainingSteps(ctx)
		return cmp.Or(r.Node.Err(), err) // after a failure of the node, err only repeats that for each part
	}
	nodeapi.Register(nodeapi.Of(r.Node).Host, nodecore.ServingCheck(p.whyNotServing))
	if p.server == nil {
		p.member.NoteStarted(nil)
		return nil
	}
	p.member.NoteStarted(p.server)
	go p.server.serve(func() {
		_ = stopping.Request(r.Node, r.Admin.LeaveTimeout) // the daemon returns the error
	})
	return nil
}

// awaitRestore applies -restore. A member that cannot restore its backup stops.
func (p *servicePart) awaitRestore() error {
	if p.backup == "" {
		return nil
	}
	return p.member.AwaitRestore(func() (io.ReadCloser, error) { return os.Open(p.backup) }, func(err error) {
		p.refusal.Store(new(daemon.InvalidConfig(fmt.Errorf("-restore %s: %w", p.backup, err))))
		go func() { _ = stopping.Request(p.running.Node, p.running.Admin.LeaveTimeout) }() // the daemon returns the error
	})
}

// openServer opens the port of the HTTP server, and publishes its address.
func (p *servicePart) openServer(ctx context.Context, handler http.Handler) error {
	r := p.running
	service := cmp.Or(p.config.Node.Services[member.HTTPService], member.HTTPPort)
	listener, err := listen(ctx, p.config.Options.Host, service, daemon.ListenAddresses(p.config.Settings)[0].Addr())
	if err != nil {
		return err
	}
	if !r.Node.Observer() {
		err = r.Node.UpdateServices(map[string]string{member.HTTPService: service})
	}
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	p.server = newServer(r.Node, listener, handler, r.Log)
	return nil
}

// Announce logs when the member is ready, and its quorum works.
func (p *servicePart) Announce(log *slog.Logger) {
	node := p.running.Node
	log = log.With("node", node.ID(), "data_dir", p.config.Files.DataDir)
	if p.server != nil {
		log = log.With("http", p.server.listener.Addr().String())
	}
	go func() {
		for p.whyNotServing() != nil {
			select {
			case <-time.After(readyInterval):
			case <-node.Done():
				return
			}
		}
		log.Info("member ready")
	}()
}

// whyNotServing returns nil if the member is ready, and maps and jobs can work. Readiness alone does not wait for a quorum that lacks
// members, because that could block the deployment that starts them, and it outlasts the loss of the quorum. The test is the lease,
// which costs no call, and outlasts an election.
func (p *servicePart) whyNotServing() error {
	r := p.running
	err := hearsay.Ready(r.Node)
	if err != nil || r.Quorum == nil {
		return err
	}
	session := locks.Of(r.Quorum)
	if session.Remaining() == 0 {
		problem := cmp.Or(session.Problem(), "to see why, run: hearsay quorum status")
		return fmt.Errorf("maps and jobs cannot work without a lease from the quorum: %s", problem)
	}
	return hearsay.Ready(r.Node) // a quorum that has formed meanwhile gives the member more to wait for
}

// end releases what the part has opened, and returns its failures. The daemon has ended.
func (p *servicePart) end() (err error) {
	if p.member == nil {
		return nil
	}
	if p.server != nil {
		err = p.server.close()
	}
	if refusal := p.refusal.Load(); refusal != nil {
		err = errors.Join(*refusal, err)
	}
	return errors.Join(err, p.member.StopFailure(), p.closeStores())
}

// closeStores gives up on a disk that hangs. That is no failure, because a store has synced all that was confirmed.
func (p *servicePart) closeStores() error {
	closed := make(chan error, 1)
	go func() { closed <- p.member.CloseStores() }()
	limit := time.NewTimer(closeTimeout)
	defer limit.Stop()
	select {
	case err := <-closed:
		return err
	case <-limit.C:
		p.running.Log.Warn("the member ends without closing its stores, which loses no write; check its disk", "waited", closeTimeout)
		logqueue.Flush(p.running.Log)
		return nil
	}
}
