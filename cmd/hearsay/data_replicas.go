package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/replicacalls"
	replicasv1 "github.com/hearsay-gossip/hearsay/internal/node/replicacalls/gen/hearsay/replicas/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
	"github.com/hearsay-gossip/hearsay/internal/operate/typedmaps"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file has the decisions about the replicas of a sharded service. Its members serve them as the methods of package replicacalls.

func replicasCommand(h host) *cobra.Command {
	return newParent(&cobra.Command{
		Use:   "replicas COMMAND",
		Short: "Decide about missing or returning replicas of a map or sharded service",
		Long: `Makes the decisions about replicas that "hearsay doctor" asks for. The commands work through a
service's own admin API, or through any agent in its cluster.

NAME is the name of a map or of a service's placement, or '' for one without a name.`,
		Example: "  hearsay replicas accept-loss links",
	}, replicasAcceptLossCommand(h), replicasExportCommand(h), replicasDiscardCommand(h), replicasAdoptCommand(h))
}

func replicasAcceptLossCommand(h host) *cobra.Command {
	return newReplicasRun(h, &cobra.Command{
		Use:   "accept-loss NAME",
		Short: "Let shards go on without their missing replicas",
		Long: `Ends the wait of the shards whose in-sync replicas are all missing. Each goes on from the latest
replica on a running member, or empty. The writes that only the missing members have are gone from
the service, so start all members that still have data first.

A replica that returns later is not overwritten. Its member keeps it, and owns no shards until you
run "hearsay replicas discard".`,
		Example: "  hearsay replicas accept-loss links",
	}, (*replicasRun).acceptLoss)
}

func replicasExportCommand(h host) *cobra.Command {
	return newReplicasRun(h, &cobra.Command{
		Use:   "export NAME MEMBER",
		Short: "Print the keys of the replicas that a member has kept",
		Long: `Prints the keys of the abandoned replicas of MEMBER: those without which their shards have gone on.

For a map, the output is that of "hearsay map export". Importing all of it overwrites newer values
of these keys. For another service, each line has a key, and in "encoded" the result of Store.Save
in base64. A value that cannot be read is named on standard error, and the exit code is then 1.`,
		Example: "  hearsay replicas export links n2 > kept.ndjson",
	}, (*replicasRun).export)
}

func replicasDiscardCommand(h host) *cobra.Command {
	return newReplicasRun(h, &cobra.Command{
		Use:   "discard NAME MEMBER",
		Short: "Delete the replicas that a member has kept, and let it own shards again",
		Long: `Deletes the abandoned replicas of MEMBER for good. They may have the only copy of confirmed writes,
so save them with "hearsay replicas export" first. The member then gets its shards from the others.`,
		Example: "  hearsay replicas discard links n2",
	}, (*replicasRun).discard)
}

func replicasAdoptCommand(h host) *cobra.Command {
	return newReplicasRun(h, &cobra.Command{
		Use:   "adopt NAME",
		Short: "Bind the stores of a lost quorum to the present one",
		Long: `Lets in all members whose stores belong to another quorum. Run it only if all files of that quorum
are lost, and back up the stores first: if the service already has other data, that replaces theirs.`,
		Example: "  hearsay replicas adopt links",
	}, (*replicasRun).adopt)
}

// replicasRun is a run of a command below "hearsay replicas".
type replicasRun struct {
	nodeFlags
	command *cobra.Command
	node    *admin.Client
	// name is the operand NAME.
	name string
	// members has the operand MEMBER, or is nil for all members.
	members []string
}

func newReplicasRun(h host, c *cobra.Command, run func(*replicasRun, context.Context) error) *cobra.Command {
	r := &replicasRun{nodeFlags: nodeFlags{host: h}, command: c}
	c.Flags().StringVar(&r.address, "admin", "", adminHelp)
	cli.DurationVar(c.Flags(), &r.timeout, "timeout", defaultTimeout, "maximum `time` to wait for each answer of a member")
	c.RunE = func(c *cobra.Command, operands []string) (err error) {
		r.name = operands[0]
		if len(operands) > 1 {
			r.members = operands[1:]
		}
		r.node, err = r.connect()
		if err != nil {
			return err
		}
		defer r.node.Close()
		return withRemedy(r.address, run(r, c.Context()))
	}
	return c
}

// call returns the answers of those of the members that run the service. There is at least one.
func (r *replicasRun) call(ctx context.Context, operation replicacalls.Operation, request []byte) ([]admin.Answer, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, r.timeout+maxAnswerMargin, fmt.Errorf("not completed within %v", r.timeout))
	defer cancel()
	answers, err := r.node.Call(ctx, operation.Of(r.name), request, admin.Receivers{Members: r.members, Timeout: r.timeout})
	if err != nil {
		return nil, err
	}
	answers = slices.DeleteFunc(answers, func(a admin.Answer) bool { return !hasHandler(a) })
	if len(answers) == 0 {
		return nil, fmt.Errorf("%s a map or sharded service named %.200q: take the command from hearsay doctor",
			choose(r.members == nil, "no member runs", words(r.members)+" does not run"), r.name)
	}
	return answers, nil
}

func decodeReplicasAnswer(a admin.Answer, decode func([]byte) error) error {
	if a.Failure != "" {
		return fmt.Errorf("%s: %s%s", cli.Word(a.Member), terminal.Printable(a.Error), remedyOf(a))
	}
	if err := decode(a.Response); err != nil {
		return fmt.Errorf("%s has sent an invalid answer: %w", cli.Word(a.Member), err)
	}
	return nil
}

// change runs an operation, and prints a line for each member on which it has changed something. outcome describes the count in a
// response, and idle is the reason if no member had anything to do.
func (r *replicasRun) change(ctx context.Context, operation replicacalls.Operation, outcome func(count int64) string, idle string) error {
	answers, err := r.call(ctx, operation, nil)
	if err != nil {
		return err
	}
	var text string
	var problems []error
	for _, a := range answers {
		var count wire.Int64Value
		if err := decodeReplicasAnswer(a, count.Unmarshal); err != nil {
			problems = append(problems, err)
		} else if count.Value > 0 {
			text += cli.Word(a.Member) + ": " + outcome(count.Value) + "\n"
		}
	}
	if text == "" && len(problems) == 0 {
		text = "nothing changed: " + idle + "\n"
	}
	_, err = io.WriteString(r.command.OutOrStdout(), text)
	return errors.Join(append(problems, err)...)
}

func (r *replicasRun) acceptLoss(ctx context.Context) error {
	outcome := func(count int64) string { return fmt.Sprintf("%d shards go on with the data that is left", count) }
	return r.change(ctx, replicacalls.Begin, outcome, "no shard waits for its data")
}

func (r *replicasRun) discard(ctx context.Context) error {
	outcome := func(count int64) string { return fmt.Sprintf("discarded the replicas of %d shards", count) }
	return r.change(ctx, replicacalls.Discard, outcome, "the member has no abandoned replica")
}

func (r *replicasRun) adopt(ctx context.Context) error {
	return r.change(ctx, replicacalls.Adopt, func(int64) string { return "adopted its store" }, "no member has a store of another quorum")
}

func (r *replicasRun) export(ctx context.Context) error {
	first, err := r.readPage(ctx, new(replicasv1.Position))
	if err != nil {
		return err
	}
	out := bufio.NewWriter(r.command.OutOrStdout())
	write := r.exportLines
	if first.IsMap {
		write = r.exportMap
	}
	err = write(ctx, first, terminal.Escaped(out))
	return cmp.Or(err, out.Flush())
}

func (r *replicasRun) readPage(ctx context.Context, at *replicasv1.Position) (*replicasv1.Page, error) {
	answers, err := r.call(ctx, replicacalls.Export, at.AppendTo(nil))
	if err != nil {
		return nil, err
	}
	page := new(replicasv1.Page)
	return page, decodeReplicasAnswer(answers[0], page.Unmarshal)
}

// errUnreadable ends an export that has all other keys.
var errUnreadable = errors.New("the export lacks the values that cannot be read")

func (r *replicasRun) exportLines(ctx context.Context, first *replicasv1.Page, w io.Writer) error {
	return r.forEachEntry(ctx, first, func(e typedmaps.Entry) error {
		_, err := w.Write(typedmaps.Line(e))
		return err
	})
}

func (r *replicasRun) exportMap(ctx context.Context, first *replicasv1.Page, w io.Writer) error {
	limited, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	maps := typedmaps.Client{Poster: typedmaps.NodeOf[typedstate.Client](r.node)}
	codec, err := maps.Codec(limited, typedmaps.Target{Map: r.name, Member: r.members[0]})
	if err != nil {
		return err
	}
	file, err := typedmaps.BeginFile(w, r.name, codec)
	if err != nil {
		return err
	}
	err = r.forEachEntry(ctx, first, file.Add)
	if err != nil && !errors.Is(err, errUnreadable) {
		return err
	}
	return cmp.Or(file.End(), err)
}

// forEachEntry passes on the keys of a page, and of all that follow. It joins the parts of large values.
func (r *replicasRun) forEachEntry(ctx context.Context, page *replicasv1.Page, use func(typedmaps.Entry) error) (result error) {
	var value []byte
	for {
		at := page.Next
		for i, record := range page.Records {
			value = append(value, record.Value...)
			isContinued := i == len(page.Records)-1 && at != nil && at.Offset > 0
			if isContinued {
				break
			}
			e := typedmaps.EncodedEntry(mapsv1.Record{Key: record.Key, Message: value, Expires: record.Expires})
			value = nil
			if record.Error != "" {
				fmt.Fprintf(r.command.ErrOrStderr(), "hearsay: key %.200q: %s\n", record.Key, terminal.Printable(record.Error))
				result = errUnreadable
			} else if err := use(e); err != nil {
				return err
			}
		}
		if at == nil {
			return result
		}
		var err error
		if page, err = r.readPage(ctx, at); err != nil {
			return err
		}
	}
}
