package app

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/operate/typedmaps"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// saveBackup writes the file shop.backup, in which /a is "saved".
func saveBackup(t *testing.T) {
	started := make(chan *App, 1)
	stop := launch(t, "-data-dir old", func(a *App) (http.Handler, error) {
		started <- a
		return startNotes(a)
	})
	want(t, ask(t, "PUT", "127.0.0.1:8080/a?saved"), "200 saved")
	var file bytes.Buffer
	must(t, (<-started).Backup(t.Context(), &file))
	must(t, os.WriteFile("shop.backup", file.Bytes(), 0o600))
	must(t, stop())
}

func TestRestoreComesBeforeTheFirstRequestAndOnlyOnce(t *testing.T) {
	testenv.Slow(t)
	inEmptyDirectory(t, func(t *testing.T) {
		saveBackup(t)
		stop := launch(t, memberOfThree(1)+" -restore shop.backup", startNotes)
		launch(t, memberOfThree(2)+" -restore absent", startNotes)
		launch(t, memberOfThree(3)+" -restore absent", startNotes)
		want(t, ask(t, "GET", "127.0.0.2:8080/a"), "200 saved")
		want(t, ask(t, "PUT", "127.0.0.2:8080/a?newer"), "200 newer")
		if metrics := ask(t, "GET", "127.0.0.2:9746/metrics"); strings.Contains(metrics, "restore_unfinished") {
			t.Error("the finding outlasts the restore")
		}
		must(t, stop())
		launch(t, memberOfThree(1)+" -restore shop.backup", startNotes)
		want(t, ask(t, "GET", "127.0.0.1:8080/a"), "200 newer")
	})
}

func TestRestoreIntoAClusterWithDataEndsTheMember(t *testing.T) {
	testenv.Slow(t)
	inEmptyDirectory(t, func(t *testing.T) {
		saveBackup(t)
		began := time.Now()
		err := memoryProcess(t).run(t.Context(), Options{Args: strings.Fields("-data-dir old -restore shop.backup")}, startNotes)
		if want(t, err, `data in the map "notes"`); time.Since(began) > time.Minute {
			t.Errorf("the refusal has taken %v", time.Since(began))
		}
	})
}

func TestUnfinishedRestoreIsAFindingAndHasNoBackup(t *testing.T) {
	testenv.Slow(t)
	inEmptyDirectory(t, func(t *testing.T) {
		started := make(chan *App, 1)
		launch(t, "-restore misspelt", func(a *App) (http.Handler, error) {
			started <- a
			return startNotes(a)
		})
		time.Sleep(10 * time.Second)
		want(t, ask(t, "GET", "127.0.0.1:9746/metrics"), `kind="restore_unfinished"`)
		err := typedmaps.NewService((<-started).AnyNode).Backup(t.Context(), io.Discard, typedmaps.BackupRequest{Map: new("notes")}, nil)
		want(t, err, "has not finished its restore")
	})
}
