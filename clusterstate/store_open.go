package clusterstate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file starts a store: it reads the file, registers the handlers for calls from other participants (members with an
// open store), and starts the timers and goroutines that drive everything else. store_close.go has the reverse.

// Open makes a node a participant: a member that replicates cluster state. It reads the file, if there is one, but
// does not wait for other members. A node has one store at a time, which serves all message types. The node's Leave
// closes it.
//
// Call Open right after hearsay.Start, so that members without the state know to wait for this member's file.
//
// A file that is damaged or comes from another cluster of the same name is renamed once another member has shown its state, and the
// store loads that instead. Until then, it is not loaded.
//
// On a node of package sim, the file in the data directory is on the node's simulated disk. Config.File names a real file.
//
// Apart from configuration and file system errors, the error matches [ErrDamaged], [ErrOtherCluster], [ErrInUse],
// hearsay.ErrObserver, hearsay.ErrClosed, or hearsay.ErrOpen if the node already has a store.
func Open(node hearsay.AnyNode, config Config) (*Store, error) {
	options := private.Of(&config.privateOptions)
	if d := options.Detached; d != nil {
		return detached(d.Ledger, d.Clock), nil
	}
	runtime := nodeapi.Of(node)
	if options.File != nil {
		return open(node, runtime, config, memoryOpener(options.File))
	}
	if config.File != "" || defaultFile(runtime) == "" {
		return open(node, runtime, config, logfile.Patiently(logfile.Open))
	}
	config.File = defaultFile(runtime)
	if disk := runtime.SimulatedDisk; disk != nil {
		return open(node, runtime, config, memoryOpener(disk.File(config.File)))
	}
	return open(node, runtime, config, logfile.Patiently(logfile.OpenWithFolder))
}

// defaultFile returns the name of the file in the real or simulated data directory of a node, or "" if it has no such directory.
func defaultFile(runtime *nodeapi.Runtime) string {
	dataDir := cmp.Or(runtime.DataDir, runtime.SimulatedDataDir)
	if dataDir == "" {
		return ""
	}
	return filepath.Join(dataDir, logfile.DefaultName)
}

func memoryOpener(file *logfile.Memory) logfile.Opener {
	return func(_ string, header logfile.Header, read logfile.Reader) (logfile.Log, error) {
		return file.Open(header, read)
	}
}

// open is Open after the choice of the file. openLog opens it on disk, or in memory for a simulation.
func open(node hearsay.AnyNode, runtime *nodeapi.Runtime, config Config, openLog logfile.Opener) (*Store, error) {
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
	s := &Store{node: node, runtime: runtime, attachment: attachment, config: config, storage: clusterstatev1.StorageMemory}
	s.privatePart = privatePartOf(s)
	s.ledger = ledger.New(hearsay.RuntimeOf(node).Rand().Uint64, config.Memory)
	s.running, s.stopRunning = context.WithCancel(context.Background())
	s.readIdentity = s.identitySource()
	s.identity = s.readIdentity()
	if config.File != "" {
		err = s.readFile(openLog)
	}
	if err == nil {
		err = s.start()
	}
	if err != nil {
		s.shutDown(errClosed)
		return nil, wrap(err)
	}
	return s, nil
}

// readFile loads the file into the ledger. Reading can take long, so it first tells the other members that this member may
// have the state, which keeps them from starting with an empty state.
//
// A file that is damaged or seems to come from another cluster must be checked before the store takes part.
func (s *Store) readFile(openLog logfile.Opener) (err error) {
	s.stage = stageReading
	s.runtime.Host.SetKeepsState(true) // until a Close has found out better
	if err := s.publish(); err != nil {
		return err
	}
	file, err := loadFile(s.ledger, s.config.File, s.node.Cluster(), openLog)
	if err != nil && !s.isDamage(err) {
		return err
	}
	s.file = file
	s.stage = stageOpen
	s.storage = clusterstatev1.StorageUsedFile
	switch {
	case err != nil:
		s.stage = stageCheckingFile
		s.storage = clusterstatev1.StorageEmptyFile
		s.fileCheck = &fileCheck{damage: err}
	case s.ledger.Writers() == 0:
		s.storage = clusterstatev1.StorageEmptyFile
		file.identity = s.identity
	case file.identity == nil:
	// adoptFileWithoutIdentity adds it once the store is loaded.
	case !isSameCluster(file.identity, s.identity):
		s.stage = stageCheckingFile
		s.fileCheck = &fileCheck{written: file.written}
	case !file.identity.Equal(s.identity):
		file.identity = s.identity
	}
	return nil
}

// start registers the store with its node, and starts its background work.
func (s *Store) start() error {
	s.syncedFrom = map[string]bool{}
	s.pending = map[string]pendingReason{}
	s.restrictions = map[string][]uint64{}
	s.foreignMembers = map[string]bool{}
	s.observeWallClock()
	// The ID is random, so the members delete their expired entries in different seconds.
	s.sweepAt = int(s.ledger.ID() % sweepSeconds)
	s.detach = []func(){
		// This is not part of tick: a large merge can hold up tick, and the delay would look like a jump of the clock.
		s.node.Every(time.Second, s.observeWallClock),
		s.node.Every(time.Second, s.tick),
	}
	s.attachment.store.Store(s)
	nodeapi.Register(s.runtime.Host, &s.attachment.store) // for clusterstatetest.Equal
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
		s.node.Go(s.checkFile)
	}
	return nil
}

// followViews schedules reconcilePeers after each change of membership or member state. When the node stops,
// it shuts the store down.
func (s *Store) followViews() {
	defer s.releaseFile() // a simulated crash runs only deferred calls
	for view := range s.node.Views(s.running) {
		s.runtime.Host.Clock().Follow()
		s.mu.Lock()
		s.isDeliveredViewCurrent = view.Freshness == hearsay.FreshnessCurrent
		s.scheduleReconcile()
		s.mu.Unlock()
	}
	s.shutDown(cmp.Or(s.node.Err(), errClosed))
}

// awaitJoin lets the store choose the peers to which it sends changes, once the node has joined its cluster.
func (s *Store) awaitJoin() {
	if s.node.WaitJoined(s.running) == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.hasJoined = s.stage != stageEnding
		s.needsPeerChoice = true
		s.scheduleReconcile()
	}
}

// tick does the periodic work, once a second.
func (s *Store) tick() {
	identity := s.readIdentity()
	s.mu.Lock()
	if s.closedErr == nil {
		s.seconds++
		s.ledger.Tick()
		s.renewAfterClockJump()
		s.followIdentity(identity)
		s.tickPeers()
		s.identifyOldMembers()
		s.collectGarbage()
		if s.seconds%sweepSeconds == s.sweepAt {
			s.node.Go(s.sweepExpired)
		}
		s.propagate()
	}
	s.mu.Unlock()
	s.auditSchemas()
	s.report()
}

// The methods that participants call on each other. docs/internals/formats.md describes them.
var (
	syncMethod    = hearsay.NewMethod[clusterstatev1.Request, clusterstatev1.Reply](methodPrefix + "Sync")
	confirmMethod = hearsay.NewMethod[clusterstatev1.Write, wire.Empty](methodPrefix + "Confirm")
	inheritMethod = hearsay.NewMethod[clusterstatev1.Write, wire.Empty](methodPrefix + "Inherit")
	markMethod    = hearsay.NewMethod[wire.UInt64Value, clusterstatev1.Write](methodPrefix + "Mark")
	clockMethod   = hearsay.NewMethod[wire.Empty, wire.Int64Value](methodPrefix + "Clock")
)

const methodPrefix = methods.PrivatePrefix + "clusterstate.v1/"

// attachment connects a node with its present store. A node cannot unregister member state or call handlers. So the
// attachment owns them and outlives the store, and a second store can be opened after the first was closed.
type attachment struct {
	*advertReplica
	// mu is held while a store opens, and protects hasHandlers.
	mu sync.Mutex
	// store is the open store, or nil.
	store atomic.Pointer[Store]
	// hasHandlers is true once the first store has registered the call handlers.
	hasHandlers bool
}

// attachmentOf returns the node's attachment, and creates it on first use.
func attachmentOf(node hearsay.AnyNode) (*attachment, error) {
	attached, err := hearsay.Attach(node, &attachment{advertReplica: clusterstatev1.NewParticipationReplica()})
	// ErrOpen means that an earlier Open has created the attachment, which Attach then returns.
	if attached != nil && errors.Is(err, hearsay.ErrOpen) {
		err = nil
	}
	return attached, err
}

// addHandlers passes the calls of other participants to the open store.
func (t *attachment) addHandlers(node hearsay.AnyNode) error {
	if t.hasHandlers {
		return nil
	}
	t.hasHandlers = true
	return errors.Join(
		handle(t, node, syncMethod, (*Store).handleSync),
		handle(t, node, confirmMethod.Cancelable(), (*Store).handleConfirm),
		handle(t, node, inheritMethod, (*Store).handleInherit),
		handle(t, node, markMethod, (*Store).handleMark),
		handle(t, node, clockMethod, (*Store).handleClock),
		handle(t, node, typesMethod, (*Store).handleTypes),
		handle(t, node, schemaMethod, (*Store).handleSchema),
	)
}

// handle registers a method of Store as a call handler. The call fails while no store is open.
func handle[Request, Response any](t *attachment, node hearsay.AnyNode, method hearsay.Method[Request, Response],
	handler func(*Store, context.Context, *Request) (*Response, error)) error {
	return method.Handle(node, func(ctx context.Context, request *Request) (*Response, error) {
		s := t.store.Load()
		if s == nil {
			return nil, errClosed
		}
		return handler(s, ctx, request)
	})
}
