package app

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/basics/release"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
)

// Main is the main function of a service. It calls [Run] with the program's command line until SIGINT or SIGTERM, and returns if the
// member has left its cluster without a loss. Otherwise it prints the error and exits: with 2 for an invalid command line, 78 for
// an invalid configuration, 3 if another process has the node ID, and 1 for any other failure.
//
// The service also stops cleanly when its terminal closes, except under nohup. Any other SIGHUP has no effect, so the program can use
// that signal itself. The service outlives the reader of its log.
//
// Flags that the program has defined with package flag are parsed too, so the start function can read them. They need other
// names than those of Main, except for -config: that flag gets the name of the configuration file, and its default applies to both.
func Main(start func(*App) (http.Handler, error)) {
	ctx, releaseInterrupts := daemon.CatchInterrupts(context.Background())
	defer releaseInterrupts()
	cancelDelay := daemon.AllowSecondSignal(ctx, releaseInterrupts)
	defer cancelDelay()
	ctx, releaseHangUps := daemon.StopOnHangUp(ctx)
	defer releaseHangUps()
	p := thisProcess()
	p.ownFlags = flag.CommandLine
	err := p.run(ctx, Options{Args: os.Args[1:]}, start)
	if err == nil {
		return
	}
	if !errors.Is(err, daemon.ErrLogged) {
		fmt.Fprintf(daemon.Impatient{Writer: p.stderr}, "%s: %v\n", p.name, err)
	}
	os.Exit(daemon.ExitCode(err))
}

// Options are the options of [Run]. The zero value runs a cluster of one.
type Options struct {
	// Args is a command line as [Main] takes it, without the program's name: flags such as -config, and SETTING=VALUE pairs.
	Args []string
	// Logger receives the log. With nil, it goes to standard error, as the settings agent.log and agent.log_level say.
	Logger *slog.Logger
}

// Run runs a member until ctx ends or "hearsay leave" stops it. It reads the HEARSAY_ variables of the environment, but touches
// neither the program's flags nor its signals. The result is nil if the member has left its cluster without a loss.
//
// start is called once, and its error ends the run. Its handler is served at the address of the service "http". A program with a
// server of its own returns a nil handler, and stops that server in [App.OnStop].
func Run(ctx context.Context, options Options, start func(*App) (http.Handler, error)) error {
	return thisProcess().run(ctx, options, start)
}

// process is what a run uses of its surroundings, apart from files. Tests replace it.
type process struct {
	name           string
	environ        []string
	stdout, stderr io.Writer
	host           daemon.Host
	// ownFlags has the program's flags if the run is to parse them, and is otherwise nil.
	ownFlags *flag.FlagSet
}

func thisProcess() process {
	return process{
		name:    filepath.Base(os.Args[0]),
		environ: os.Environ(),
		stdout:  os.Stdout,
		stderr:  terminal.Escaped(os.Stderr), // the log has texts of other members
		host:    daemon.ThisHost(),
	}
}

func (p process) run(ctx context.Context, options Options, start func(*App) (http.Handler, error)) error {
	service := &servicePart{start: start}
	o, check, err := p.parse(options.Args, service)
	if errors.Is(err, flag.ErrHelp) {
		return nil
	}
	if err != nil {
		return err
	}
	o.Logger = options.Logger
	o.Version, o.Commit = release.Build()
	d := daemon.New(*o, daemon.Kind{
		Name:     "member",
		Parts:    []daemon.Part{&daemon.StorePart{ReadsWithoutFile: true}, new(daemon.QuorumPart), service},
		Complete: complete,
		AlreadyRunning: "a service or an agent is running on this host: to start another, give it values of its own, such as " +
			"-id n2 -listen 127.0.0.1:7947 -http 8081 -data-dir data2, and change -admin if it is set",
	})
	if check.IsOn {
		return d.Check(ctx, *check, p.stdout)
	}
	err = d.Run(ctx)
	return errors.Join(err, service.end())
}
