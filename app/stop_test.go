package app

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/app/internal/member"
	"github.com/hearsay-gossip/hearsay/internal/operate/stopping"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/wire"
)

// timed returns the result of a stop, which must take between least and most.
func timed(t *testing.T, stop func() error, least, most time.Duration) error {
	t.Helper()
	began := time.Now()
	err := stop()
	if took := time.Since(began); took < least || took > most {
		t.Errorf("the stop takes %v, want %v to %v", took, least, most)
	}
	return err
}

func startNotFound(*App) (http.Handler, error) { return http.NotFoundHandler(), nil }

func TestStepsWriteAlthoughAStreamIsOpen(t *testing.T) {
	for name, test := range map[string]struct {
		open func(*http.ResponseController)
		most time.Duration
	}{
		"events": {func(c *http.ResponseController) { _ = c.Flush() }, member.LeaveTimeout/2 + 2*time.Second},
		"WebSocket": {func(c *http.ResponseController) {
			conn, _, _ := c.Hijack()
			_ = conn.Close()
		}, 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inEmptyDirectory(t, func(t *testing.T) {
				var hasStreamEnded atomic.Bool
				stop := launch(t, "", func(a *App) (http.Handler, error) {
					notes, err := Map(a, notesMap)
					a.OnStop(func(ctx context.Context) error {
						return notes.Put(ctx, "/last", &wire.StringValue{Value: fmt.Sprint("ended ", hasStreamEnded.Load())}, 0)
					})
					return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
						test.open(http.NewResponseController(w))
						<-r.Context().Done()
						time.Sleep(100 * time.Millisecond)
						hasStreamEnded.Store(true)
					}), err
				})
				go ask(t, "POST", "127.0.0.1:8080/")
				time.Sleep(time.Second)
				must(t, timed(t, stop, 0, test.most))
				launch(t, "", startNotes)
				want(t, ask(t, "GET", "127.0.0.1:8080/last"), "200 ended true")
			})
		})
	}
}

// The slow step is like the Shutdown of a server with an open stream.
func TestSlowStepLeavesTimeForTheNext(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		stop := launch(t, "", func(a *App) (http.Handler, error) {
			a.OnStop(func(ctx context.Context) error { return fmt.Errorf("the last step begins with %v", ctx.Err()) })
			a.OnStop(func(ctx context.Context) error { <-ctx.Done(); return nil })
			a.OnStop(func(context.Context) error { <-t.Context().Done(); return nil })
			return nil, nil
		})
		err := timed(t, stop, 0, member.LeaveTimeout)
		want(t, err, "the last step begins with <nil>")
		want(t, err, "a step of OnStop has not returned")
	})
}

func TestSlowJobEndsBeforeTheStepsAndFailsNoStop(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		var hasJobEnded atomic.Bool
		stop := launch(t, "", func(a *App) (http.Handler, error) {
			a.OnStop(func(context.Context) error {
				want(t, hasJobEnded.Load(), "true")
				return nil
			})
			return http.NotFoundHandler(), a.Job("report", time.Hour, func(ctx context.Context, _ uint64) error {
				<-ctx.Done()
				time.Sleep(member.LeaveTimeout * 3 / 4)
				hasJobEnded.Store(true)
				return nil
			})
		})
		time.Sleep(5 * time.Second)
		must(t, timed(t, stop, 0, member.LeaveTimeout))
	})
}

func TestJobThatIgnoresItsContextCostsNoHandover(t *testing.T) {
	testenv.Slow(t)
	inEmptyDirectory(t, func(t *testing.T) {
		var stops []func() error
		holders := make(chan int, 3)
		for i := range 3 {
			stops = append(stops, launch(t, memberOfThree(i+1), func(a *App) (http.Handler, error) {
				handler, err := startNotes(a)
				return handler, errors.Join(err, a.Job("report", time.Hour, func(context.Context, uint64) error {
					holders <- i
					<-t.Context().Done()
					return nil
				}))
			}))
		}
		awaitReady(t, 1, 2, 3)
		want(t, ask(t, "PUT", "127.0.0.1:8080/first?kept"), "200 kept")
		err := timed(t, stops[<-holders], 0, member.LeaveTimeout)
		want(t, err, `a job or a function of Lead has not returned: make it stop when its context ends; it holds the lock "job/report"`)
		if strings.Contains(fmt.Sprint(err), "\n") || len(holders) > 0 {
			t.Errorf("the job has %d successors, and the result is %v", len(holders), err)
		}
	})
}

func TestClientWithALockGetsItsExtraTime(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		stop := launch(t, "-admin tcp://127.0.0.1:9000", startNotFound)
		client, err := admin.NewClient("tcp://127.0.0.1:9000")
		must(t, err)
		defer client.Close()
		client.Dial = testnode.Network(t).DialContext
		token, err := client.AcquireLock(t.Context(), "backup", admin.LockOptions{})
		must(t, err)
		go func() {
			for err := error(nil); err == nil; {
				_, _, err = client.RenewStoppingLock(t.Context(), "backup", token)
			}
			_ = client.ReleaseLock(t.Context(), "backup", token)
		}()
		must(t, timed(t, stop, member.LeaveTimeout, member.LeaveTimeout+5*time.Second))
	})
}

func TestQuietMemberServesForAFifthOfItsTimeout(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		const servingTime = member.LeaveTimeout / 5
		stopFirst := launch(t, "-id n1 -expect 0", startNotFound)
		stopLast := launch(t, "-id n2 -listen 127.0.0.2:7946 -join 127.0.0.1 -expect 0", startNotFound)
		time.Sleep(10 * time.Second)
		ended := make(chan error, 1)
		go func() { ended <- stopFirst() }()
		time.Sleep(time.Millisecond)
		want(t, ask(t, "GET", "127.0.0.1:9746/readyz"), "503 ")
		want(t, ask(t, "GET", "127.0.0.1:9746/servingz"), "503 ")
		time.Sleep(servingTime - 100*time.Millisecond)
		want(t, ask(t, "GET", "127.0.0.1:8080/"), "404 ")
		time.Sleep(200 * time.Millisecond)
		want(t, ask(t, "GET", "127.0.0.1:8080/"), "refused")
		must(t, <-ended)
		must(t, timed(t, stopLast, 0, time.Second)) // it is alone
	})
}

func TestLoadBalancersLearnWhetherTheQuorumWorks(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		probe := func(serving string) {
			t.Helper()
			time.Sleep(20 * time.Second)
			want(t, ask(t, "GET", "127.0.0.1:9746/readyz"), "200 ok")
			want(t, ask(t, "GET", "127.0.0.1:9746/servingz"), serving)
		}
		launch(t, memberOfThree(1), startNothing)
		stops := []func() error{launch(t, memberOfThree(2), startNothing)}
		probe("503 maps and jobs cannot work")
		stops = append(stops, launch(t, memberOfThree(3), startNothing))
		probe("200 ok")
		for _, stop := range slices.Backward(stops) {
			_ = stop() // the second has no successor
		}
		probe("503 maps and jobs cannot work")
	})
}

func TestLongLeaveServesNoLongerThanAUsualStop(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		const servingTime = member.LeaveTimeout / 5
		var node *hearsay.Node
		stopFirst := launch(t, "-id n1 -expect 0", func(a *App) (http.Handler, error) {
			node = a.AnyNode.(*hearsay.Node)
			return startNotFound(a)
		})
		stopLast := launch(t, "-id n2 -listen 127.0.0.2:7946 -join 127.0.0.1 -expect 0", startNotFound)
		time.Sleep(10 * time.Second)
		leave := func() error { return stopping.Request(node, 10*time.Minute) }
		must(t, timed(t, leave, servingTime, servingTime+time.Second))
		must(t, errors.Join(stopFirst(), stopLast()))
	})
}

// hangingStore returns from Close at the end of the test.
type hangingStore struct{ t *testing.T }

func (s hangingStore) Close() error {
	<-s.t.Context().Done()
	return nil
}

func TestHangingDiskDoesNotKeepTheStopFromEnding(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		stop := launch(t, "", func(a *App) (http.Handler, error) {
			member.Of(a.AnyNode).AddStore(hangingStore{t})
			return nil, nil
		})
		must(t, timed(t, stop, closeTimeout, member.LeaveTimeout))
	})
}
