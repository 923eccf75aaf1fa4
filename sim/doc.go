// Package sim tests services that use hearsay, on simulated clusters. A test can crash, pause and restart nodes,
// partition the network and lose packets. The clusters run the real protocol code in virtual time, on one
// goroutine: an hour takes seconds.
//
// # A small test
//
// This service runs a job on one member, which package quorum elects. The test crashes that member, and expects
// that another takes over.
//
//	func TestJobMovesAfterCrash(t *testing.T) {
//		sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
//			var leader *sim.Node // the node that has begun the job last
//			serve := func(n *sim.Node) error {
//				group, err := quorum.Start(n, quorum.Config{Expect: 3})
//				if err != nil {
//					return err
//				}
//				job := func(ctx context.Context, token uint64) error {
//					leader = n
//					return n.WaitSignal(ctx, nil) // works until its turn ends
//				}
//				n.Go(func() { _ = group.Lead(t.Context(), "billing", job) })
//				return nil
//			}
//			c, err := sim.New(sim.Options{Nodes: 3, Seed: seed, Main: serve})
//			if err != nil {
//				t.Fatal(err)
//			}
//			defer c.Close()
//			jobRuns := func() bool { return leader != nil && leader.Running() }
//			if err := c.Until(jobRuns, time.Minute); err != nil {
//				t.Fatal(err)
//			}
//			leader.Crash()
//			if err := c.Until(jobRuns, time.Minute); err != nil {
//				t.Fatal(err)
//			}
//		})
//	}
//
// # The service
//
// Write the service for a hearsay.AnyNode, which a [Node] is. [Options].Main runs at every start of a node, in place
// of the code that follows hearsay.Start in a program. So both call the same function:
//
//	Main: func(n *sim.Node) error {
//		service, err := start(n, n.Client()) // in the program: start(node, http.DefaultClient)
//		n.Handle(service)                    // in the program: http.Serve(listener, service)
//		return err
//	}
//
// Replicas, rosters, methods and packages clusterstate, topic, quorum, placement and sharded accept a Node. [Node.Client]
// sends HTTP requests over the simulated network, [Node.Handle] serves them, and [Node.Rand] is a source of random numbers.
//
// # Code that waits
//
// [Node.Go] runs a function that can wait, as a go statement does in a program:
//
//	n.Go(func() {
//		if err := n.WaitJoined(ctx); err != nil {
//			return
//		}
//		for change := range replica.Changes(ctx) {
//			…
//		}
//	})
//
// Only one function runs at a time, and a pause or crash of the process also concerns its functions. A function that
// blocks on a channel, a mutex or time.Sleep would block the whole run. So receive with [Node.WaitSignal], and create
// contexts with [Node.WithTimeout]. Functions of the test can also wait for any condition, with [Node.Await]. Call
// [Cluster.Close] at the end of the test.
//
// # Time and faults
//
// Time passes only in [Cluster.Run] and [Cluster.Until]. Between two calls the test can read
// the state of its service and cause faults. [Cluster.At] schedules a fault for later.
//
//   - Faults of a node: [Node.Crash], [Node.Restart], [Node.Leave], [Node.Pause], [Node.Block].
//   - Faults of its host: [Node.Sleep], [Node.ChangeAddress], a stale file with [Node.BackUpStateFile].
//   - Faults of the network: [Cluster.Split], [Cluster.Cut], [Cluster.SetLink].
//     [Cluster.Heal] removes them all.
//   - Random faults, for as long as the test wants: [Cluster.Disturb].
//
// Faults return no error. If a fault is invalid, such as a partition with a node on two sides, the next Run or
// Until returns the error.
//
// # Disks
//
// Each node has one simulated disk, in memory. quorum.Start, clusterstate.Open and diskstore.OpenIn keep their data there
// if the node has a data directory:
//
//	Config: func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} }
//
// A crash closes their files, and the next process finds what was synced. To lose a disk, crash the node and call
// [Cluster.Add] with its ID. The paths in diskstore.Open and clusterstate.Config.File name real files.
//
// # Zones
//
// Nodes are in the zone of their configuration. [Options].ZoneLink is the link between any two zones, and
// [Cluster.SetZoneLink] sets that of a certain pair. These three regions are 80 ms of round trip apart:
//
//	sim.Options{
//		Nodes:    9,
//		Config:   func(i int) hearsay.Config { return hearsay.Config{Zone: []string{"eu", "us", "ap"}[i%3]} },
//		ZoneLink: sim.Link{Latency: 40 * time.Millisecond, Loss: 0.001},
//	}
//
// [Cluster.SentAcrossZones] counts the envelopes between zones, and [Node.RoundTrip] tells what a node has measured.
//
// # Rules
//
// [Cluster.Always] adds a rule that must hold at every instant, such as "at most one node
// holds the lock". The simulator also checks the rules of the protocol. The first broken rule
// stops the run, and Run or Until returns a [Failure].
//
// # Reproducing a failure
//
// A Failure names the seed of its run, and so does the error of an unmet condition. The same Options with the same
// Seed reproduce the run exactly. [Seeds] runs a test with many seeds, each as a subtest:
//
//	sim.Seeds(t, 100, func(t *testing.T, seed uint64) {
//		c, err := sim.New(sim.Options{Nodes: 5, Seed: seed, Main: serve})
//		…
//	})
//
// A failure shows the last events of its run, and the command that reproduces it. Set [Options].Log to see the
// whole event log. [Sometimes] checks that the test reaches rare states.
//
// More seeds find more bugs. The environment variable TEST_SEED_SHIFT adds a number to every seed
// of Seeds, for example another one each night:
//
//	TEST_SEED_SHIFT=$(date +%s) go test ./...
//
// A run is repeatable only if the service and the test are deterministic:
//
//   - They start goroutines only with [Node.Go].
//   - They use [Node.Now] or [Cluster.Now], not time.Now.
//   - They take random numbers only from [Node.Rand] and [Cluster.Rand].
//   - They do not depend on the order of a map.
//
// Two runs were equal if [Cluster.Hash] returns the same value.
//
// # Limits
//
//   - The simulated network replaces the transport: sockets and encryption are not tested. HTTP
//     requests have one link and no connection, and their bodies arrive at once.
//   - A cluster and its nodes belong to one goroutine. Tests with different clusters can run
//     in parallel.
//   - A service that starts goroutines itself, or blocks on channels, cannot run here. Test it with
//     hearsay.Start and a memory.Network in a testing/synctest bubble. Time is virtual there,
//     too, but the order of the goroutines is not repeatable. The tests of examples/limiter
//     show both ways.
package sim
