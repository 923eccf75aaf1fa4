package app

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app/internal/member"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/operate/stopping"
	"github.com/hearsay-gossip/hearsay/quorum"
)

// readyInterval is how often a starting member checks whether it can log that it is ready.
const readyInterval = 100 * time.Millisecond

// servicePart is the part of the daemon that runs the program's start function, and serves its handler. It starts after cluster
// state and the quorum, and before readiness is served.
type servicePart struct {
	start  func(*App) (http.Handler, error)
	config *daemon.Config
	// running and member are nil until Start.
	running *daemon.Running
	member  *member.Member
	// server is nil unless the start function has returned a handler.
	server *server

	// finishing runs the work of FinishRequests once, and stepsFailure is the result of the program's steps.
	finishing    sync.Once
	stepsFailure error
}

// Prepare implements daemon.Part.
func (p *servicePart) Prepare(c *daemon.Config) error {
	p.config = c
	return nil
}

// Start implements daemon.Part.
func (p *servicePart) Start(ctx context.Context, r *daemon.Running) error {
	p.running = r
	stopping.SetOwnTimeout(r.Node, r.Admin.LeaveTimeout)
	p.member = member.New(r.Node, r.Admin.ClusterState, p.config.Agent.Quorum.Expect)
	handler, err := p.start(&App{AnyNode: r.Node, State: r.Admin.ClusterState, Quorum: r.Quorum})
	if err == nil && handler != nil {
		err = p.serve(ctx, p.member.HoldRequests(handler))
	}
	if err != nil {
		// The daemon stops only the parts that have started, but the program may have opened a server already.
		ctx, cancel := context.WithTimeout(ctx, r.Admin.LeaveTimeout/2)
		defer cancel()
		p.FinishRequests(ctx)
		return cmp.Or(r.Node.Err(), err) // after a failure of the node, err only repeats that for each part
	}
	p.member.NoteStarted()
	return nil
}

// serve starts the HTTP server, and publishes its address.
func (p *servicePart) serve(ctx context.Context, handler http.Handler) error {
	r := p.running
	service := cmp.Or(p.config.Node.Services[member.HTTPService], member.HTTPPort)
	listener, err := listen(ctx, p.config.Options.Host, service, daemon.ListenAddresses(p.config.Settings)[0].Addr())
	if err != nil {
		return err
	}
	p.server = startServer(listener, handler, r.Log, func() {
		_ = stopping.Request(r.Node, r.Admin.LeaveTimeout) // the daemon returns the error
	})
	if r.Node.Observer() {
		return nil
	}
	return r.Node.UpdateServices(map[string]string{member.HTTPService: service})
}

// Announce logs when the member is ready, and its quorum works.
func (p *servicePart) Announce(log *slog.Logger) {
	node := p.running.Node
	log = log.With("node", node.ID(), "data_dir", p.config.Files.DataDir)
	if p.server != nil {
		log = log.With("http", p.server.address)
	}
	go func() {
		for !p.canServe() {
			select {
			case <-time.After(readyInterval):
			case <-node.Done():
				return
			}
		}
		log.Info("member ready")
	}()
}

// canServe reports whether maps and jobs can work. Readiness alone does not wait for a quorum that lacks members, because that
// could block the deployment that starts them.
func (p *servicePart) canServe() bool {
	r := p.running
	isReady := hearsay.Ready(r.Node) == nil
	if !isReady || r.Quorum == nil {
		return isReady
	}
	status, err := r.Quorum.Status(context.Background())
	if err != nil || status.State != quorum.StateReady {
		return false
	}
	return hearsay.Ready(r.Node) == nil // a quorum that has formed meanwhile gives the member more to wait for
}

// FinishRequests stops the program's servers, between the drain and the leave.
func (p *servicePart) FinishRequests(ctx context.Context) {
	p.finishing.Do(func() {
		if p.server != nil {
			if p.running.Node.View().Len() > 1 { // otherwise clients have nowhere to go
				p.server.awaitQuiet(ctx, p.running.Admin.LeaveTimeout/5)
			}
			p.server.shutDown(ctx)
		}
		p.stepsFailure = p.member.RunStopSteps(ctx)
	})
}

// end releases what the part has opened, and returns its failures. The daemon has ended.
func (p *servicePart) end() (err error) {
	if p.member == nil {
		return nil
	}
	if p.server != nil {
		err = p.server.close()
	}
	p.finishing.Do(func() {}) // waits for a stop that a request to the admin API still runs
	return errors.Join(err, p.stepsFailure, p.member.CloseStores())
}
