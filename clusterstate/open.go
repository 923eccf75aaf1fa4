package clusterstate

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/inside"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
)

// Open makes a node a participant: a member that replicates cluster state. It reads the file, if there is one, but
// does not wait for other members. A node has one store at a time, which serves all message types. The node's Leave
// closes it.
//
// Call Open right after hearsay.Start, so that members without the state know to wait for this member's file.
//
// A file that is damaged or comes from another cluster of the same name is renamed once another member has shown its state, and the
// store loads that instead. Until then, it is not loaded.
//
// Apart from configuration and file system errors, the error matches [ErrDamaged], [ErrOtherCluster], [ErrInUse],
// hearsay.ErrObserver, hearsay.ErrClosed, or hearsay.ErrOpen if the node already has a store.
func Open(node hearsay.AnyNode, config Config) (*Store, error) {
	switch n := node.(type) { // only the packages for tests can make these
	case inside.WithFile:
		return open(n.AnyNode, config, n.OpenFile)
	case inside.Detached:
		return detached(n.Ledger, n.Clock), nil
	}
	if dataDir := hearsay.RuntimeOf(node).DataDir(); config.File == "" && dataDir != "" {
		config.File = filepath.Join(dataDir, logfile.DefaultName)
		return open(node, config, logfile.Patiently(logfile.OpenWithFolder))
	}
	return open(node, config, logfile.Patiently(logfile.Open))
}

func open(node hearsay.AnyNode, config Config, openLog logfile.Opener) (*Store, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	if node.Observer() {
		return nil, fmt.Errorf("clusterstate: %w: only members keep cluster state: start the node as a member", hearsay.ErrObserver)
	}
	attachment, err := attachmentOf(node)
	if err != nil {
		return nil, wrap(err)
	}
	attachment.mu.Lock()
	defer attachment.mu.Unlock()
	if attachment.store.Load() != nil {
		return nil, fmt.Errorf("clusterstate: %w: use the store that is open, which serves all types", hearsay.ErrOpen)
	}
	config.Memory = min(cmp.Or(config.Memory, defaultMemory), ledger.MaxMemory)
	s := &Store{node: node, attachment: attachment, config: config, storage: clusterstatev1.StorageMemory}
	s.privatePart = privatePartOf(s)
	s.ledger = ledger.New(hearsay.RuntimeOf(node).Rand().Uint64, config.Memory)
	s.running, s.stopRunning = context.WithCancel(context.Background())
	s.readHome = s.homeSource()
	s.home = s.readHome()
	if config.File != "" {
		err = s.readFile(openLog)
	}
	if err == nil {
		err = s.start()
	}
	if err != nil {
		s.end(errClosed)
		return nil, wrap(err)
	}
	return s, nil
}

// readFile tells the other members that this one may have the state, and then takes the time to find out.
func (s *Store) readFile(openLog logfile.Opener) (err error) {
	s.stage = stageReading
	if err := s.publish(); err != nil {
		return err
	}
	k, err := loadFile(s.ledger, s.config.File, s.node.Cluster(), openLog)
	if err != nil && !s.isDamage(err) {
		return err
	}
	s.file, s.stage, s.storage = k, stageOpen, clusterstatev1.StorageUsedFile
	switch {
	case err != nil:
		s.stage, s.storage, s.vetting = stageVetting, clusterstatev1.StorageEmptyFile, &vetting{damage: err}
	case s.ledger.Writers() == 0:
		s.storage, k.home = clusterstatev1.StorageEmptyFile, s.home
	case k.home == nil: // see adoptReleasedFile
	case !isSameHome(k.home, s.home):
		s.stage, s.vetting = stageVetting, &vetting{written: k.written}
	case !k.home.Equal(s.home):
		k.home = s.home
	}
	return nil
}

// start begins the work of a store.
func (s *Store) start() error {
	s.heard, s.sources, s.guards, s.strangers = map[string]bool{}, map[string]source{}, map[string][]uint64{}, map[string]bool{}
	s.origin = s.node.Now().UnixMilli()
	s.clock.observe(s.node.Now())
	s.sweepAt = int(s.ledger.ID() % sweepSeconds)
	s.detach = []func(){
		s.node.Every(time.Second, func() { s.clock.observe(s.node.Now()) }), // apart from tick, which waits for a large merge
		s.node.Every(time.Second, s.tick),
	}
	s.attachment.store.Store(s)
	if err := s.attachment.addHandlers(s.node); err != nil {
		return err
	}
	if err := s.publish(); err != nil {
		return err
	}
	s.report()
	s.joinLifecycle()
	s.node.Go(s.followViews)
	s.node.Go(s.awaitJoin)
	if s.file != nil {
		s.node.Go(s.vet)
	}
	return nil
}

// followViews runs until the end of the store or its node.
func (s *Store) followViews() {
	defer s.releaseFile() // this alone also runs after a simulated crash
	for view := range s.node.Views(s.running) {
		s.mu.Lock()
		s.isFedViewCurrent = view.Freshness == hearsay.FreshnessCurrent
		s.scheduleReview()
		s.mu.Unlock()
	}
	s.end(cmp.Or(s.node.Err(), errClosed))
}

func (s *Store) awaitJoin() {
	if s.node.WaitJoined(s.running) == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.hasJoined, s.needsChoice = s.stage != stageEnding, true
		s.scheduleReview()
	}
}

// tick runs once a second.
func (s *Store) tick() {
	home := s.readHome()
	s.mu.Lock()
	if s.ended == nil {
		s.seconds++
		s.ledger.Tick()
		s.renewAfterGap()
		s.followHome(home)
		s.tickNeighbours()
		s.tidy()
		if s.seconds%sweepSeconds == s.sweepAt {
			s.node.Go(s.sweep)
		}
		s.settle()
	}
	s.mu.Unlock()
	s.auditSchemas()
	s.report()
}
