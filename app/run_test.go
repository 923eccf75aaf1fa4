package app

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/operate/typedmaps"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

var notesMap = sharded.Declare[wire.StringValue]("notes")

// startNotes serves a map. PUT stores the query under the path.
func startNotes(a *App) (http.Handler, error) {
	notes, err := Map(a, notesMap)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			time.Sleep(8 * time.Second)
		}
		note := &wire.StringValue{Value: r.URL.RawQuery}
		var err error
		if r.Method == http.MethodPut {
			err = notes.Put(r.Context(), r.URL.Path, note, 0)
		} else {
			note, err = notes.Get(r.Context(), r.URL.Path)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		fmt.Fprint(w, note.Value)
	}), err
}

// inEmptyDirectory runs a test in virtual time.
func inEmptyDirectory(t *testing.T, test func(*testing.T)) {
	t.Chdir(t.TempDir())
	testenv.Virtual(t, test)
}

// memoryProcess returns a process whose sockets are in the test's network.
func memoryProcess(t *testing.T) process {
	network := testnode.Network(t)
	listen := func(_ context.Context, _, address string) (net.Listener, error) {
		return network.Listen(netip.MustParseAddrPort(strings.TrimPrefix(address, "tcp://")))
	}
	return process{
		name: "notes", stdout: io.Discard, stderr: t.Output(), environ: []string{"HEARSAY_ADMIN=tcp://127.0.0.1:0"},
		host: daemon.Host{
			ListenPublic: listen,
			ListenLocal:  func(ctx context.Context, address string) (net.Listener, error) { return listen(ctx, "tcp", address) },
			ListenPacket: func(_ context.Context, _, address string) (net.PacketConn, error) {
				return network.ListenPacket(netip.MustParseAddrPort(address))
			},
			Dial: network.DialContext,
			Start: func(ctx context.Context, cfg hearsay.Config) (*hearsay.Node, error) {
				socket, err := network.ListenPacket(cfg.Transport.(udp.Config).Listen)
				if err != nil {
					return nil, err
				}
				cfg.Transport = udp.Config{Conn: socket, Insecure: true}
				cfg.Seed = testnode.Seed(t)
				return hearsay.Start(ctx, cfg)
			},
		},
	}
}

// launch runs a member, and returns a function that interrupts it and returns its result.
func launch(t *testing.T, args string, start func(*App) (http.Handler, error)) (stop func() error) {
	ctx, interrupt := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- memoryProcess(t).run(ctx, Options{Args: strings.Fields(args)}, start) }()
	time.Sleep(time.Millisecond)
	stop = sync.OnceValue(func() error {
		interrupt()
		return <-ended
	})
	t.Cleanup(func() { _ = stop() })
	return stop
}

// ask returns the status and the body of a response, or the error.
func ask(t *testing.T, method, target string) string {
	request, _ := http.NewRequest(method, "http://"+target, nil)
	request.Close = true
	response, err := testnode.Client(t).Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return fmt.Sprint(response.StatusCode, " ", string(body))
}

func want[T any](t *testing.T, got T, part string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), part) {
		t.Errorf("got %v, want %q", got, part)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestWithoutArgumentsTheMemberServesAtOnceAndKeepsItsData(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		for run := range 3 {
			began := time.Now()
			stop := launch(t, "", startNotes)
			want(t, ask(t, "PUT", fmt.Sprintf("127.0.0.1:8080/%d?kept", run)), "200 kept")
			if took := time.Since(began); took > time.Second {
				t.Errorf("the first write of run %d takes %v", run, took)
			}
			want(t, ask(t, "GET", "127.0.0.1:8080/0"), "200 kept")
			time.Sleep(time.Second)
			want(t, ask(t, "GET", "127.0.0.1:9746/readyz"), "200 ")
			must(t, stop())
		}
	})
}

func TestDataKeepsItsNodeID(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		stop := launch(t, "-id old-host-name", startNotes)
		want(t, ask(t, "PUT", "127.0.0.1:8080/a?kept"), "200 kept")
		must(t, stop())
		const remedy = "-id old-host-name -set cluster=hearsay"
		want(t, launch(t, "-id n1", startNotes)(), remedy)
		want(t, launch(t, "cluster=prod", startNotes)(), remedy)
		for _, args := range []string{"", "cluster=prod " + remedy} {
			stop = launch(t, args, startNotes)
			want(t, ask(t, "GET", "127.0.0.1:8080/a"), "200 kept")
			must(t, stop())
		}
	})
}

func TestDataIsNotLeftBehind(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		stop := launch(t, "-id n1", startNotes)
		want(t, ask(t, "PUT", "127.0.0.1:8080/a?kept"), "200 kept")
		must(t, stop())
		const grown = "-id n1 -join 127.0.0.2 -expect 3 data_dir=etc/data"
		want(t, launch(t, grown, startNotes)(), "give -data-dir data")
		must(t, launch(t, grown+" -data-dir data -check -this-host", startNotes)())
	})
}

func TestCheckBesideItsMemberRefusesAChangedPortThatIsTaken(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		const usual = "-admin tcp://127.0.0.1:7000"
		launch(t, usual, startNotes)
		check := func(change string) error {
			return memoryProcess(t).run(t.Context(), Options{Args: strings.Fields(usual + " -check -strict " + change)}, startNotes)
		}
		must(t, check(""))
		must(t, check("-metrics 127.0.0.1:9000"))
		want(t, check("-metrics 127.0.0.1:8080"), "-metrics")
	})
}

func TestStrictCheckFailsForEachWarningButThoseAboutThisHost(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		check := func(flags string) error {
			return memoryProcess(t).run(t.Context(), Options{Args: strings.Fields("-check " + flags)}, startNotes)
		}
		must(t, check("-set zone=a -set zone=b"))
		want(t, check("-set zone=a -set zone=b -strict"), "-strict allows no warning")
		must(t, os.Symlink("missing", "link"))
		must(t, check("-data-dir link/data -strict"))
		want(t, check("-data-dir link/data -strict -this-host"), "link")
	})
}

func TestStartWithATakenIDDoesNotClaimTheDirectory(t *testing.T) {
	testenv.Slow(t)
	inEmptyDirectory(t, func(t *testing.T) {
		launch(t, memberOfThree(1), startNotes)
		launch(t, memberOfThree(3), startNotes)
		awaitReady(t, 1, 3)
		stop := launch(t, memberOfThree(2)+" -id n1", startNotes)
		time.Sleep(20 * time.Second)
		want(t, stop(), "another process uses this node ID")
		want(t, daemon.ExitCode(stop()), "3")
		launch(t, memberOfThree(2), startNotes)
		want(t, ask(t, "PUT", "127.0.0.2:8080/a?works"), "200 works")
	})
}

func TestRemedyForTwoClustersOfOneKeepsTheData(t *testing.T) {
	testenv.Slow(t)
	inEmptyDirectory(t, func(t *testing.T) {
		stop := launch(t, "-id n1 -data-dir data1", startNotes) // older, but only a trial
		time.Sleep(10 * time.Second)
		must(t, stop())
		stop = launch(t, "-id n2 -data-dir data2", startNotes)
		want(t, ask(t, "PUT", "127.0.0.1:8080/a?kept"), "200 kept")
		must(t, stop())

		stop = launch(t, memberOfThree(1), startNotes)
		started := make(chan *App, 1)
		launch(t, memberOfThree(2), func(a *App) (http.Handler, error) {
			started <- a
			return startNotes(a)
		})
		time.Sleep(30 * time.Second)
		status, err := (<-started).Quorum.Status(t.Context())
		must(t, err)
		want(t, status.Findings, "stop n1, delete quorum.db")
		_ = stop() // it has nobody to hand over to
		must(t, errors.Join(os.Remove("data1/quorum.db"), os.Rename("data1/maps", "aside")))
		launch(t, memberOfThree(1), startNotes)
		want(t, ask(t, "GET", "127.0.0.1:8080/a"), "200 kept")
	})
}

func TestRemedyForTwoClustersOfOneKeepsTheDataOfBoth(t *testing.T) {
	testenv.Slow(t)
	inEmptyDirectory(t, func(t *testing.T) {
		for i := 1; i <= 2; i++ {
			stop := launch(t, fmt.Sprintf("-id n%d -data-dir data%[1]d", i), startNotes)
			want(t, ask(t, "PUT", fmt.Sprintf("127.0.0.1:8080/%d?kept", i)), "200 kept")
			must(t, stop())
			time.Sleep(5 * time.Second)
		}
		started := make(chan *App, 1)
		launch(t, memberOfThree(1), func(a *App) (http.Handler, error) {
			started <- a
			return startNotes(a)
		})
		stop := launch(t, memberOfThree(2), startNotes)
		time.Sleep(30 * time.Second)
		n1 := <-started
		status, err := n1.Quorum.Status(t.Context())
		must(t, err)
		maps := typedmaps.NewService(n1.AnyNode) // what the commands use

		want(t, status.Findings, "restart n2 without seeds and with -expect 1")
		_ = stop() // it has nobody to hand over to
		stop = launch(t, "-id n2 -listen 127.0.0.2:7946 -data-dir data2 -expect 1", startNotes)
		time.Sleep(10 * time.Second)

		want(t, status.Findings, "hearsay map export NAME -member n2")
		var export bytes.Buffer
		must(t, maps.Backup(t.Context(), &export, typedmaps.BackupRequest{Map: new("notes"), Member: "n2"}, nil))
		checked, err := maps.CheckBackup(t.Context(), bytes.NewReader(export.Bytes()))
		must(t, err)

		want(t, status.Findings, "stop n2, delete quorum.db")
		want(t, status.Findings, "the folder maps")
		_ = stop()
		must(t, errors.Join(os.Remove("data2/quorum.db"), os.Rename("data2/maps", "aside")))
		launch(t, memberOfThree(2), startNotes)
		time.Sleep(10 * time.Second)

		want(t, status.Findings, "hearsay map import NAME")
		must(t, maps.Restore(t.Context(), checked, &export))
		want(t, ask(t, "GET", "127.0.0.2:8080/1"), "200 kept")
		want(t, ask(t, "GET", "127.0.0.1:8080/2"), "200 kept")
	})
}

func TestJobThatPanicsIsRetried(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		runs := 0
		launch(t, "", func(a *App) (http.Handler, error) {
			return nil, a.Job("report", time.Hour, func(context.Context, uint64) error {
				runs++
				if runs == 1 {
					panic("oops")
				}
				return nil
			})
		})
		time.Sleep(10 * time.Second)
		want(t, ask(t, "GET", "127.0.0.1:9746/metrics"), "last_run_timestamp_seconds")
	})
}

// memberOfThree returns the command line of the member at 127.0.0.i.
func memberOfThree(i int) string {
	return fmt.Sprintf("-id n%d -listen 127.0.0.%[1]d:7946 -metrics 127.0.0.%[1]d:9746 -data-dir data%[1]d "+
		"-expect 3 -join 127.0.0.1,127.0.0.2,127.0.0.3", i)
}

func isReady(t *testing.T, i int) bool {
	return strings.HasPrefix(ask(t, "GET", fmt.Sprintf("127.0.0.%d:9746/readyz", i)), "200 ")
}

func awaitReady(t *testing.T, members ...int) {
	deadline := time.Now().Add(time.Minute)
	for _, i := range members {
		for !isReady(t, i) {
			if time.Now().After(deadline) {
				t.Fatalf("n%d has not become ready", i)
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
}

func TestGrownClusterRollsOutBehindALoadBalancer(t *testing.T) {
	testenv.Slow(t)
	inEmptyDirectory(t, func(t *testing.T) {
		stop := launch(t, "-id n1 -data-dir data1", startNotes)
		want(t, ask(t, "PUT", "127.0.0.1:8080/first?kept"), "200 kept")
		must(t, stop())
		stops := map[int]func() error{}
		for i := 1; i <= 3; i++ {
			stops[i] = launch(t, memberOfThree(i), startNotes)
		}
		awaitReady(t, 1, 2, 3)

		ctx, endLoad := context.WithCancel(t.Context())
		var load sync.WaitGroup
		for i := 1; i <= 3; i++ {
			load.Go(func() { sendWhileReady(ctx, t, i) })
		}
		for i := 1; i <= 3; i++ {
			time.Sleep(4 * time.Second)
			load.Go(func() { want(t, ask(t, "PUT", fmt.Sprintf("127.0.0.%d:8080/slow?finished", i)), "200 finished") })
			time.Sleep(time.Millisecond)
			must(t, stops[i]())
			stops[i] = launch(t, memberOfThree(i), startNotes)
			awaitReady(t, i)
		}
		endLoad()
		load.Wait()

		must(t, stops[1]())
		want(t, ask(t, "GET", "127.0.0.3:8080/first"), "200 kept")
		want(t, launch(t, "-data-dir data1", startNotes)(), "a cluster with other members")
	})
}

// The steps are those of "Shrink the cluster" in docs/operate/maintenance.md.
func TestClusterShrinksToOneMember(t *testing.T) {
	testenv.Slow(t)
	inEmptyDirectory(t, func(t *testing.T) {
		stops := map[int]func() error{}
		for i := 1; i <= 3; i++ {
			stops[i] = launch(t, memberOfThree(i), startNotes)
		}
		awaitReady(t, 1, 2, 3)
		want(t, ask(t, "PUT", "127.0.0.1:8080/first?kept"), "200 kept")

		withoutSeeds := func(i int) string {
			own, _, _ := strings.Cut(memberOfThree(i), "-expect")
			return own + "-expect 1"
		}
		started := make(chan *App, 3)
		for i := 1; i <= 3; i++ {
			must(t, stops[i]())
			stops[i] = launch(t, withoutSeeds(i), func(a *App) (http.Handler, error) {
				started <- a
				return startNotes(a)
			})
			awaitReady(t, i)
		}
		n1 := <-started
		must(t, stops[3]())
		must(t, n1.Quorum.Remove(t.Context(), "n3"))
		must(t, stops[2]())

		must(t, stops[1]())
		launch(t, withoutSeeds(1), startNotes)
		awaitReady(t, 1)
		want(t, ask(t, "GET", "127.0.0.1:8080/first"), "200 kept")
		want(t, ask(t, "PUT", "127.0.0.1:8080/second?alone"), "200 alone")
	})
}

// sendWhileReady is a load balancer that checks a member every three seconds.
func sendWhileReady(ctx context.Context, t *testing.T, i int) {
	var requests sync.WaitGroup
	defer requests.Wait()
	for ctx.Err() == nil {
		wasReady := isReady(t, i)
		for key := range 6 {
			time.Sleep(500 * time.Millisecond)
			if wasReady {
				requests.Go(func() { want(t, ask(t, "PUT", fmt.Sprintf("127.0.0.%d:8080/%d?done", i, key)), "200 done") })
			}
		}
	}
}

func TestRequestsWaitForClusterState(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		start := func(*App) (http.Handler, error) { return http.NotFoundHandler(), nil }
		launch(t, "-id n2 -listen 127.0.0.2:7946 -join 127.0.0.1 -expect 0", start)
		want(t, ask(t, "GET", "127.0.0.2:8080/"), "503 this member is still waiting")
		launch(t, "-id n1 -expect 0", start)
		time.Sleep(time.Minute)
		want(t, ask(t, "GET", "127.0.0.2:8080/"), "404 ")
	})
}

func TestLeaveCommandRunsTheStepsWhileMapsWork(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		var steps []string
		failure := errors.New("the server did not stop")
		stop := launch(t, "-admin tcp://127.0.0.1:9000", func(a *App) (http.Handler, error) {
			notes, err := Map(a, notesMap)
			a.OnStop(func(ctx context.Context) error {
				steps = append(steps, fmt.Sprint("put ", notes.Put(ctx, "last", &wire.StringValue{}, 0)))
				return nil
			})
			a.OnStop(func(context.Context) error {
				steps = append(steps, fmt.Sprint("ready ", hearsay.Ready(a) == nil))
				return failure
			})
			return nil, err
		})
		time.Sleep(10 * time.Second)
		want(t, ask(t, "GET", "127.0.0.1:8080/"), "refused")
		client, err := admin.NewClient("tcp://127.0.0.1:9000")
		must(t, err)
		defer client.Close()
		client.Dial = testnode.Network(t).DialContext
		must(t, client.Leave(t.Context(), 0))
		if err := stop(); !errors.Is(err, failure) || !slices.Equal(steps, []string{"ready false", "put <nil>"}) {
			t.Errorf("the steps were %q, and the result is %v", steps, err)
		}
	})
}

func TestFailedStartReleasesEverything(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		twice := func(a *App) (http.Handler, error) {
			_, _ = startNotes(a)
			return startNotes(a)
		}
		want(t, launch(t, "", twice)(), `map "notes": it has been started already`)
		withoutQuorum := launch(t, "-expect 0", startNotes)()
		want(t, withoutQuorum, "has no quorum")
		want(t, daemon.ExitCode(withoutQuorum), "78")
		want(t, launch(t, "-http 0.0.0.0:8081 -metrics 0.0.0.0:8081 -data-dir data -expect 1", startNotes)(), "-http '0.0.0.0:8082'")
		want(t, launch(t, "-http 9746", startNotes)(), "-http 8081")
		launch(t, "-http 8081", startNotes)
		want(t, ask(t, "PUT", "127.0.0.1:8081/a?works"), "200 works")
	})
}

func TestUnsafeSettingsAreRefusedWithTheirRemedy(t *testing.T) {
	for _, test := range []struct{ args, remedy string }{
		{"-join 127.0.0.2 -data-dir data", "-expect 3"},
		{"-join 127.0.0.2 -data-dir data -expect 1", "-expect 3"},
		{"-join 127.0.0.2 -expect 3", "-data-dir data"},
		{"-join 127.0.0.2 -expect 3 agent.quorum.ephemeral=true", "-data-dir data"},
		{"-insecure -data-dir data", "-expect 3"},
		{"-http 0.0.0.0:8080 -data-dir data", "-expect 1"},
		{"-http [::]:8080 -expect 1", "-data-dir data"},
		{"-listen :7946 -expect 3 -data-dir data", "-insecure"},
		{"seeds=host-1 -insecure -listen 127.0.0.1:7946 -expect 3 -data-dir data", "-listen :7946"},
	} {
		inEmptyDirectory(t, func(t *testing.T) {
			for _, mode := range []string{"", " -check"} {
				err := launch(t, test.args+mode, startNotes)()
				want(t, err, test.remedy)
				want(t, daemon.ExitCode(err), "78")
			}
			must(t, launch(t, test.args+" -check "+test.remedy, startNotes)())
		})
	}
}

func TestArgumentsWithoutEffectAreRefused(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		for args, problem := range map[string]string{
			"agent.dns=8600":      "agent.dns is only for the agent",
			"-log-level debug":    "has its own logger",
			"cluster.yaml":        "neither a flag nor SETTING=VALUE",
			"-config a -config b": "given twice",
			"-config=":            "the name is empty",
			"-strict":             "requires -check",
			"expect=3":            "write -expect=3",
			"-port 1":             "-help lists the flags",
		} {
			options := Options{Args: strings.Fields(args), Logger: slog.New(slog.DiscardHandler)}
			want(t, memoryProcess(t).run(t.Context(), options, startNotes), problem)
		}
	})
}

func TestFlagsOfTheProgramAreParsedAndListed(t *testing.T) {
	var help strings.Builder
	p := process{stdout: &help, ownFlags: new(flag.FlagSet)}
	greeting := p.ownFlags.String("greeting", "hello", "what to say")
	_, _, err := p.parse([]string{"zone=a", "-greeting", "moin", "-help"}, new(servicePart))
	if *greeting != "moin" || !errors.Is(err, flag.ErrHelp) {
		t.Errorf("got %q, %v", *greeting, err)
	}
	want(t, help.String(), "what to say")
	p.ownFlags.String("join", "", "")
	_, _, err = p.parse(nil, new(servicePart))
	want(t, err, "use app.Run")
}

func TestProgramSharesTheFlagConfig(t *testing.T) {
	for _, c := range []struct{ ownDefault, args, want string }{
		{"", "", ""},
		{"", "-config given.yaml", "given.yaml"},
		{"usual.yaml", "", "usual.yaml"},
		{"usual.yaml", "-config given.yaml", "given.yaml"},
	} {
		p := process{ownFlags: new(flag.FlagSet)}
		own := p.ownFlags.String("config", c.ownDefault, "")
		o, _, err := p.parse(strings.Fields(c.args), new(servicePart))
		must(t, err)
		if *own != c.want || o.File != c.want {
			t.Errorf("%+v: the program reads %q, and the member %q", c, *own, o.File)
		}
	}
}
