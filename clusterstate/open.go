package clusterstate

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/logfile"
)

// Open makes a node a participant: a member that keeps the cluster state. It reads the file, if there is one, and does not
// wait for other members. A node has one store at a time, for all types of cluster state.
//
// The error matches [ErrDamaged], [ErrOtherCluster], [ErrInUse], hearsay.ErrObserver, hearsay.ErrOpen if the node has an
// open store, or hearsay.ErrClosed. It can also be about a setting, or be that of the file system.
func Open(node hearsay.AnyNode, config Config) (*Store, error) { return open(node, config, openFile) }

func open(node hearsay.AnyNode, config Config, openLog logOpener) (*Store, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	if node.Observer() {
		return nil, fmt.Errorf("clusterstate: %w: only members keep cluster state: start the node as a member", hearsay.ErrObserver)
	}
	seat, err := seatOf(node)
	if err != nil {
		return nil, wrap(err)
	}
	seat.mu.Lock()
	defer seat.mu.Unlock()
	if seat.store.Load() != nil {
		return nil, fmt.Errorf("clusterstate: %w: use the store that is open, which serves all types", hearsay.ErrOpen)
	}
	config.Memory = cmp.Or(config.Memory, defaultMemory)
	s := &Store{node: node, seat: seat, config: config, ledger: ledger.New(writerIDs(node), config.Memory)}
	if config.File != "" {
		if s.file, err = loadFile(s.ledger, config.File, node.Cluster(), openLog); err != nil {
			return nil, wrap(err)
		}
	}
	if err := s.start(); err != nil {
		s.end(errClosed)
		return nil, wrap(err)
	}
	return s, nil
}

type logOpener func(name, cluster string, read logfile.Reader) (logfile.Log, error)

// writerIDs returns the source of writer IDs. That of a simulated node makes its run repeatable.
func writerIDs(node hearsay.AnyNode) func() uint64 {
	if simulated, ok := node.(interface{ Rand() *rand.Rand }); ok {
		return simulated.Rand().Uint64
	}
	return randomID
}

// start begins the work of a store.
func (s *Store) start() error {
	s.running, s.stopRunning = context.WithCancel(context.Background())
	s.heard = make(map[string]bool)
	s.clock.observe(s.node.Now())
	s.sweepAt = int(s.ledger.ID() % sweepSeconds)
	s.stopTimers = []func(){
		s.node.Every(time.Second, func() { s.clock.observe(s.node.Now()) }), // apart from tick, which waits for a large merge
		s.node.Every(time.Second, s.tick),
	}
	s.seat.store.Store(s)
	if err := s.seat.addHandlers(s.node); err != nil {
		return err
	}
	if err := s.publish(); err != nil {
		return err
	}
	s.report()
	s.node.Go(s.followViews)
	s.node.Go(s.awaitJoin)
	return nil
}

// followViews runs until the end of the store or its node.
func (s *Store) followViews() {
	defer s.releaseFile() // this alone also runs after a simulated crash
	for range s.node.Views(s.running) {
		s.mu.Lock()
		s.scheduleReview()
		s.mu.Unlock()
	}
	s.end(cmp.Or(s.node.Err(), errClosed))
}

func (s *Store) awaitJoin() {
	if s.node.WaitJoined(s.running) == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.hasJoined, s.needsChoice = s.refusal == nil, true
		s.scheduleReview()
	}
}

// tick runs once a second.
func (s *Store) tick() {
	s.mu.Lock()
	if s.ended == nil {
		s.seconds++
		s.ledger.Tick()
		s.renewAfterGap()
		s.tickNeighbours()
		if s.seconds%sweepSeconds == s.sweepAt {
			s.node.Go(s.sweep)
		}
		s.settle()
	}
	s.mu.Unlock()
	s.report()
}
