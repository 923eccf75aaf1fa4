package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// strandedTime is the time in which a lock without renewals is reported: 10 probe intervals of silence, one for the member's next
// renewal, one for the leader's next report, and one for rounding.
const strandedTime = 13 * time.Second

// abandonLock acquires a lock for an hour, and breaks off a waiting renewal, as a killed "hearsay lock" does.
func abandonLock(t *testing.T, client *admin.Client, name string) uint64 {
	t.Helper()
	token, err := client.AcquireLock(t.Context(), name, admin.LockOptions{Timeout: time.Minute, TTL: time.Hour})
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	for err == nil {
		_, _, err = client.RenewLock(ctx, name, token)
	}
	if ctx.Err() == nil {
		t.Fatal(err)
	}
	return token
}

// release returns the answer of /v1/lock/release, which must succeed.
func (h host) release(t *testing.T, address string, token uint64) string {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{DialContext: h.Dial, DisableKeepAlives: true}}
	body := strings.NewReader(fmt.Sprintf(`{"name":"job","token":%d}`, token))
	response, err := client.Post(strings.Replace(address, "tcp:", "http:", 1)+"/v1/lock/release", "application/json", body)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v", response.Status, answer, err)
	}
	return strings.TrimSpace(string(answer))
}

func TestStrandedLockIsFreedAsItsFindingSays(t *testing.T) {
	testenv.Slow(t)
	for _, victim := range []string{"host", "client"} {
		runInBubble(t, victim, func(t *testing.T, h host) {
			a := h.startAgent(t, "a", "-set=probe_interval=1s", "-expect=1", "-data-dir", t.TempDir())
			args := []string{"-set=probe_interval=1s", "-set=agent.quorum.client=true", "-join", a.bound}
			b := h.startAgent(t, "b", args...)
			t.Setenv(adminVariable, a.address)
			token := abandonLock(t, h.clientOf(t, b.address), "job")
			row := fmt.Sprintf(`job b %d 1h\d+m\d+s `, token)
			requireRow := func(out, status string) {
				t.Helper()
				if !regexp.MustCompile("LOCK HOLDER TOKEN LEFT STATUS " + row + status).MatchString(unaligned(out)) {
					t.Errorf("the lock is not %s in %s", status, out)
				}
			}
			requireRow(h.mustRun(t, "quorum", "status"), "held")
			h.requireFailure(t, exitFailure, "b may still renew", "quorum", "free", fmt.Sprint(token))
			if victim == "host" {
				b.kill(t)
				b = h.startAgent(t, "b", append(args, "-listen", b.bound)...)
			}
			time.Sleep(strandedTime)
			requireAll(t, h.release(t, a.address, token), `"warning"`, "nothing was released")
			requireRow(h.mustRun(t, "quorum", "status"), "stranded")
			requireAll(t, h.mustRun(t, "quorum", "status", "-json"), `"seconds_left"`, `"stranded"`)
			h.requireFailure(t, exitUsage, "give the number", "quorum", "free", "job")
			h.requireFailure(t, exitFailure, "no lock has the token", "quorum", "free", fmt.Sprint(token+1))

			_, out, errs := h.invoke(t, "doctor", "-admin", b.address)
			recipe := regexp.MustCompile(`(?m)hearsay (quorum free .*)$`).FindStringSubmatch(out + errs)
			if recipe == nil {
				t.Fatalf("doctor prints %s%s", out, errs)
			}
			requireAll(t, h.mustRun(t, "quorum", "status"), recipe[0]+"\n") // the same command
			requireAll(t, h.mustRun(t, strings.Fields(recipe[1])...), "freed the lock job")
			next := acquire(t, h.clientOf(t, b.address))
			h.mustRun(t, "quorum", "status")
			if answer := h.release(t, b.address, next.token); answer != "{}" {
				t.Errorf("a release answers %s", answer)
			}
			requireAll(t, h.release(t, b.address, next.token), "nothing was released")
		})
	}
}

func TestClientThatRenewsRarelyOrReconnectsIsNotStranded(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a := h.startAgent(t, "a", "-set=probe_interval=1s", "-expect=1", "-set=agent.quorum.ephemeral=true")
		t.Setenv(adminVariable, a.address)
		client := h.clientOf(t, a.address)
		for _, absence := range []time.Duration{time.Second, strandedTime} {
			l := &holder{client: client, token: abandonLock(t, client, "job")}
			time.Sleep(absence)
			if err := l.renew(t); err != nil {
				t.Fatal(err)
			}
			time.Sleep(strandedTime)
			h.mustRun(t, "quorum", "status")
			h.requireFailure(t, exitFailure, "/v1/lock/release on a", "quorum", "free", fmt.Sprint(l.token))
			if answer := h.release(t, a.address, l.token); answer != "{}" {
				t.Errorf("a release answers %s", answer)
			}
		}
	})
}
