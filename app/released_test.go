package app

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/test/compat"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
)

// TestReleasedNames fails if a command line, a monitor or an admin client of a released service would no longer work.
// Package internal/config checks the settings and their variables.
func TestReleasedNames(t *testing.T) {
	names := make(compat.Names)
	addFlags(names)
	for _, setting := range sharedSettings {
		names["setting agent."+setting] = "accepted"
	}
	t.Run("exit codes", func(t *testing.T) { inEmptyDirectory(t, func(t *testing.T) { addExitCodes(t, names) }) })
	t.Run("routes", func(t *testing.T) { inEmptyDirectory(t, func(t *testing.T) { addRoutes(t, names) }) })
	compat.Check(t, names)
}

func addFlags(names compat.Names) {
	set := flag.NewFlagSet("notes", flag.ContinueOnError)
	defineFlags(daemon.Flags{FlagSet: set, Options: new(daemon.Options)}, new(daemon.CheckOptions), new(servicePart))
	set.VisitAll(func(f *flag.Flag) {
		names["flag -"+f.Name] = "value"
		if value, ok := f.Value.(interface{ IsBoolFlag() bool }); ok && value.IsBoolFlag() {
			names["flag -"+f.Name] = "without value"
		}
	})
}

func addExitCodes(t *testing.T, names compat.Names) {
	fail := func(*App) (http.Handler, error) { return nil, errors.New("the start has failed") }
	for _, args := range []string{"-help", "-check", "-check zone=eu-1", "-unknown", "-join 127.0.0.2", "-id failing"} {
		code := 0
		err := memoryProcess(t).run(t.Context(), Options{Args: strings.Fields(args)}, fail)
		if err != nil {
			code = daemon.ExitCode(err)
		}
		names["exit code of "+args] = strconv.Itoa(code)
	}
}

// addRoutes adds the answers of a cluster of one at its default addresses. Unknown fields of a body are errors.
func addRoutes(t *testing.T, names compat.Names) {
	launch(t, "-id n1 -admin tcp://127.0.0.1:8001", new(releasedService).start)
	time.Sleep(5 * time.Second)
	for _, target := range []string{"8080/state", "9746/healthz", "9746/readyz", "9746/servingz", "9746/metrics"} {
		names["status at the port "+target], _, _ = strings.Cut(ask(t, "GET", "127.0.0.1:"+target), " ")
	}
	for line := range strings.Lines(ask(t, "GET", "127.0.0.1:9746/metrics")) {
		if strings.Contains(line, "job/") {
			names["sample "+strings.Fields(line)[0]] = "exists"
		}
	}
	for _, r := range []struct{ method, path, body string }{
		{"GET", "leave-timeout", ""},
		{"POST", "reports", `{"prefixes":["job/"]}`},
		{"POST", "maps/list", `{}`},
		{"POST", "maps/schema", `{"map":"notes","member":"n1"}`},
		{"POST", "maps/put", `{"map":"notes","entries":[{"key":"a","value":"1","ttl":"1h"},` +
			`{"key_base64":"/w==","encoded":"CgEy","expires":"2100-01-01T00:00:00Z"}]}`},
		{"POST", "maps/get", `{"map":"notes","key":"a"}`},
		{"POST", "maps/get", `{"map":"notes","key_base64":"/w=="}`},
		{"POST", "maps/entries", `{"map":"notes","prefix":"a","cursor":""}`},
		{"POST", "maps/entries", `{"map":"notes","encoded":true}`},
		{"POST", "maps/delete", `{"map":"notes","key":"a"}`},
	} {
		must(t, names.AddJSON("answer of /v1/"+r.path, askAdmin(t, r.method, r.path, r.body)))
	}
}

// askAdmin returns the answer to a request that must succeed.
func askAdmin(t *testing.T, method, path, body string) []byte {
	request, err := http.NewRequest(method, "http://127.0.0.1:8001/v1/"+path, strings.NewReader(body))
	must(t, err)
	request.Close = true
	request.Header.Set("Content-Type", "application/json")
	response, err := testnode.Client(t).Do(request)
	must(t, err)
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	must(t, err)
	if response.StatusCode != http.StatusOK {
		t.Errorf("%s with %s: %d %s", path, body, response.StatusCode, answer)
	}
	return answer
}

// releasedService is startNotes with two jobs, and a counter in the cluster state. At /state, PUT adds 7, and GET reads.
type releasedService struct {
	// runs counts the runs of the daily job on all members.
	runs atomic.Int64
	// noonRuns counts those of the job on a calendar, which is due once.
	noonRuns atomic.Int64
}

// firstNoon is the first noon of each bubble. The recording ends before it, and the check begins after it.
var firstNoon = time.Date(2000, 1, 1, 12, 0, 0, 0, time.UTC)

func untilFirstNoon(after time.Time) time.Time {
	if after.Before(firstNoon) {
		return firstNoon
	}
	return time.Time{}
}

func (s *releasedService) start(a *App) (http.Handler, error) {
	notes, err := startNotes(a)
	if err != nil {
		return nil, err
	}
	counters := kvv1.NewKVState(a.State).Counters
	routes := http.NewServeMux()
	routes.Handle("/", notes)
	routes.HandleFunc("GET /state", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, counters.Get("sum")) })
	routes.HandleFunc("PUT /state", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, counters.Add("sum", 7)) })
	daily := a.Job("sweep", 24*time.Hour, func(context.Context, uint64) error {
		s.runs.Add(1)
		return nil
	})
	return routes, errors.Join(daily, a.JobAt("noon", untilFirstNoon, func(context.Context, time.Time, uint64) error {
		s.noonRuns.Add(1)
		return nil
	}))
}

// releasedCluster is a cluster whose data directories each release records. They are as a crash of all members leaves them.
type releasedCluster struct {
	// name is the folder within the record, and the working directory of all members.
	name string
	// recorded has the command line of each member of the release. The member i listens on 127.0.0.i, counted from 1.
	recorded []string
	// today has those with which today's members start.
	today []string
}

var releasedClusters = []releasedCluster{
	{"one", []string{"-id old-host-name"}, []string{""}},
	{"three", membersOfThree, membersOfThree},
}

var membersOfThree = []string{memberOfThree(1), memberOfThree(2), memberOfThree(3)}

// withoutCalendars is the release whose record has no job on a calendar.
const withoutCalendars = "54470bdb"

// largeNote is too large for a record of the disk store.
var largeNote = strings.Repeat("large", 200)

// TestReleasedData starts today's members on the data directories of each release. They must have the map and the cluster state,
// and know when each job is due.
func TestReleasedData(t *testing.T) {
	testenv.Slow(t)
	testdata, err := filepath.Abs("testdata")
	must(t, err)
	folderOf := func(release string) string { return filepath.Join(testdata, "stored."+release+".data") }
	for _, c := range releasedClusters {
		if release := compat.Recording(); release != "" {
			t.Run("record/"+c.name, func(t *testing.T) {
				inEmptyDirectory(t, func(t *testing.T) { c.record(t, folderOf(release)) })
			})
		}
		folders, err := filepath.Glob(folderOf("*"))
		if err != nil || len(folders) == 0 {
			t.Fatalf("there is no folder %s: run .ci/compat record", folderOf("*"))
		}
		for _, folder := range folders {
			t.Run(filepath.Base(folder)+"/"+c.name, func(t *testing.T) {
				inEmptyDirectory(t, func(t *testing.T) { c.check(t, folder) })
			})
		}
	}
}

// launchAll starts members, and returns the function that stops each, once they are ready.
func (s *releasedService) launchAll(t *testing.T, commandLines []string) (stops []func() error) {
	for _, args := range commandLines {
		stops = append(stops, launch(t, args, s.start))
	}
	for i := range commandLines {
		awaitReady(t, i+1)
	}
	return stops
}

func (c releasedCluster) record(t *testing.T, folder string) {
	s := new(releasedService)
	stops := s.launchAll(t, c.recorded)
	for _, note := range []string{"kept?small", "large?" + largeNote, "changed?1"} {
		want(t, ask(t, "PUT", "127.0.0.1:8080/"+note), "200 ")
	}
	want(t, ask(t, "PUT", "127.0.0.1:8080/state"), "200 <nil>")
	// A restart moves the values of a store from its log to its tree.
	for i, stop := range stops {
		time.Sleep(time.Minute)
		must(t, stop())
		launch(t, c.recorded[i], s.start)
		awaitReady(t, i+1)
	}
	time.Sleep(time.Minute)
	s.requireRuns(t, 1)
	want(t, ask(t, "PUT", "127.0.0.1:8080/changed?2"), "200 ") // only in the logs
	synctest.Wait()
	must(t, os.CopyFS(filepath.Join(folder, c.name), os.DirFS(".")))
}

func (c releasedCluster) check(t *testing.T, folder string) {
	must(t, os.CopyFS(".", os.DirFS(filepath.Join(folder, c.name))))
	midnight := time.Now().Add(24 * time.Hour) // each bubble begins at the same midnight
	time.Sleep(time.Until(midnight) - 2*time.Minute)
	s := new(releasedService)
	stops := s.launchAll(t, c.today)
	for i := range c.today {
		for path, value := range map[string]string{"kept": "small", "large": largeNote, "changed": "2", "state": "7"} {
			if got := ask(t, "GET", fmt.Sprintf("127.0.0.%d:8080/%s", i+1, path)); got != "200 "+value {
				t.Errorf("member %d answers /%s with %q, want %q", i+1, path, got, value)
			}
		}
	}
	want(t, ask(t, "PUT", "127.0.0.1:8080/later?3"), "200 3")
	time.Sleep(time.Until(midnight) - time.Second)
	s.requireRuns(t, 0)
	time.Sleep(2 * time.Second)
	s.requireRuns(t, 1)
	if hasCalendar := !strings.Contains(folder, withoutCalendars); hasCalendar && s.noonRuns.Load() != 1 {
		t.Errorf("the job that was due while all members were down has run %d times", s.noonRuns.Load())
	}
	must(t, stops[0]())
}

func (s *releasedService) requireRuns(t *testing.T, count int64) {
	t.Helper()
	if runs := s.runs.Load(); runs != count {
		t.Fatalf("at %v, the job has run %d times, want %d", time.Now().UTC(), runs, count)
	}
}
