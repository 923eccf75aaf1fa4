package main

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/internal/basics/textfile"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
	"github.com/hearsay-gossip/hearsay/internal/operate/typedmaps"
)

// mapTimeout is longer than a map waits for a shard by default, so that an error has the map's own reason.
const mapTimeout = time.Minute

// exitConflict: the key has another version than -if-version.
const exitConflict = 3

const mapConditionHelp = `

With -if-version, the command writes only if the key has the version that "get -json" has shown,
or with 0 if it does not exist. Otherwise its exit code is 3.`

const mapWriteHelp = `

Exit codes:
  0  Success: all in-sync replicas have the change.
  1  Nothing was written.
  2  Invalid command line.
  4  Keys were or may have been written, but not all are confirmed.
  5  The node does not know its cluster yet.`

func mapCommand(h host) *cobra.Command {
	return newParent(&cobra.Command{
		Use:   "map COMMAND",
		Short: "Read, write, export and import the sharded maps of services",
		Long: `Reads and writes the sharded maps of services, through a service's own admin API or through any
agent in its cluster. The node asks the running members for their schemas, so it needs no .proto
files.

MAP is the name of a map, or '' for a map without one. Values are JSON, in the protobuf JSON
mapping. Put -- before a key or value that begins with a dash.`,
		Example: `  hearsay map list
  hearsay map get links docs
  hearsay map export links > links.ndjson`,
	}, mapListCommand(h), mapGetCommand(h), mapPutCommand(h), mapDeleteCommand(h), mapWatchCommand(h), mapExportCommand(h), mapImportCommand(h))
}

// mapRun is a run of a command below "hearsay map".
type mapRun struct {
	nodeFlags
	command *cobra.Command
	// target has the operand MAP, and -member.
	target typedmaps.Target
	// node sends requests as they are.
	node typedmaps.Node
	// maps sends them through Post.
	maps typedmaps.Client
	// isBase64 and asJSON are the flags -base64 and -json of some commands.
	isBase64, asJSON bool
	ifVersion        typedmaps.Condition
}

// newMapRun completes a command whose first operand is MAP.
func newMapRun(h host, c *cobra.Command, run func(m *mapRun, ctx context.Context, operands []string) error) *mapRun {
	m := &mapRun{nodeFlags: nodeFlags{host: h}, command: c}
	c.Flags().StringVar(&m.address, "admin", "", adminHelp)
	cli.DurationVar(c.Flags(), &m.timeout, "timeout", mapTimeout, "maximum `time` to wait for each answer of the node")
	c.Flags().StringVar(&m.target.Member, "member", "", "use only the member with this `ID` and its schema, for when members disagree")
	c.RunE = func(c *cobra.Command, operands []string) error {
		node, err := m.connect()
		if err != nil {
			return err
		}
		defer node.Close()
		m.node = typedmaps.NodeOf[typedstate.Client](node)
		m.maps = typedmaps.Client{Poster: m}
		if len(operands) > 0 {
			m.target.Map = operands[0]
		}
		err = run(m, c.Context(), operands)
		if isRefusedWith(err, admin.CodeBadRequest) {
			return cli.Usagef("%v", err)
		} else if isRefusedWith(err, admin.CodeConflict) {
			return cli.WithCode(exitConflict, err.Error())
		}
		return withRemedy(m.address, err)
	}
	return m
}

// Post implements typedmaps.Poster. It applies -timeout, and waits while the node does not know its cluster.
func (m *mapRun) Post(ctx context.Context, path string, request, response any) error {
	ctx, cancel := context.WithTimeoutCause(ctx, m.timeout, fmt.Errorf("not completed within %v", m.timeout))
	defer cancel()
	deadline, _ := ctx.Deadline()
	return retryWhileNotYet(ctx, deadline, func() error { return m.node.Post(ctx, path, request, response) })
}

// withCondition adds -if-version.
func (m *mapRun) withCondition() *mapRun {
	m.command.Flags().Func("if-version", "write only if the key has this `version`, or with 0 if it does not exist", func(text string) error {
		m.ifVersion.IsSet = true
		return m.ifVersion.UnmarshalText([]byte(text))
	})
	return m
}

// withKeyFlag adds -base64, and returns the command.
func (m *mapRun) withKeyFlag() *cobra.Command {
	m.command.Flags().BoolVar(&m.isBase64, "base64", false, "KEY is in base64, for a binary key")
	return m.command
}

func (m *mapRun) parseKey(operand string) (typedmaps.KeyRequest, error) {
	if m.isBase64 {
		decoded, err := base64.StdEncoding.DecodeString(operand)
		if err != nil {
			return typedmaps.KeyRequest{}, cli.Usagef("KEY %q: give base64 with padding, or omit -base64", operand)
		}
		operand = string(decoded)
	}
	return typedmaps.KeyRequest{Target: m.target, Key: typedmaps.KeyOf(operand)}, nil
}

// note prints a line on standard error.
func (m *mapRun) note(format string, args ...any) {
	fmt.Fprintln(m.command.ErrOrStderr(), "hearsay:", terminal.Printable(fmt.Sprintf(format, args...)))
}

func mapListCommand(h host) *cobra.Command {
	var request typedmaps.PageRequest
	m := newMapRun(h, &cobra.Command{
		Use:   "list [MAP] [PREFIX]",
		Short: "List the maps, or the keys and values of one",
		Long: `Without MAP, prints each map with its type and the members that run it. During a rollout, a map
has a line for each version of its schema.

With MAP, prints its keys that begin with PREFIX, with their expiry and values, in ascending
order of their bytes.`,
		Example: "  hearsay map list\n  hearsay map list links team/ -json\n  hearsay map list links -after docs -limit 100",
	}, func(m *mapRun, ctx context.Context, operands []string) error { return m.list(ctx, operands, request) })
	m.command.Flags().BoolVar(&m.asJSON, "json", false, "print JSON; with MAP, one object per line: key, value, expires and version")
	m.command.Flags().StringVar(&request.After, "after", "", "print only the keys after this `key`")
	m.command.Flags().IntVar(&request.Limit, "limit", 0, "print at most this `number` of keys")
	return m.command
}

func (m *mapRun) list(ctx context.Context, operands []string, request typedmaps.PageRequest) error {
	switch hasLimit := m.command.Flags().Changed("limit"); {
	case len(operands) == 0 && (hasLimit || request.After != ""):
		return cli.Usagef("-after and -limit require MAP")
	case len(operands) == 0:
		return m.listMaps(ctx)
	case hasLimit && request.Limit <= 0:
		return cli.Usagef("-limit %d: give a positive number, or omit -limit", request.Limit)
	}
	request.Target, request.Prefix = m.target, strings.Join(operands[1:], "")
	if !utf8.ValidString(request.Prefix) {
		return cli.Usagef("PREFIX %q: give a UTF-8 string", request.Prefix)
	}
	stdout := m.command.OutOrStdout()
	if m.asJSON {
		return m.maps.EachPage(ctx, request, func(page typedmaps.Page) error {
			var lines []byte
			for _, e := range page.Entries {
				lines = append(lines, typedmaps.Line(e)...)
			}
			_, err := terminal.Escaped(stdout).Write(lines)
			return err
		})
	}
	table := terminal.NewTable(stdout, "KEY\tEXPIRES\tVALUE")
	return m.maps.EachPage(ctx, request, func(page typedmaps.Page) error {
		for _, e := range page.Entries {
			fmt.Fprintf(table, "%s\t%s\t%s\n", kvWord(string(e.Bytes())), cli.Word(*cmp.Or(e.Expires, new(""))),
				terminal.Printable(cmp.Or(string(e.Value), "unreadable: "+e.Error)))
		}
		return table.Flush()
	})
}

func (m *mapRun) listMaps(ctx context.Context) error {
	if m.target.Member != "" {
		return cli.Usagef("-member requires MAP")
	}
	catalog, err := m.maps.Catalog(ctx)
	if err != nil {
		return err
	}
	if m.asJSON {
		return printJSON(m.command.OutOrStdout(), catalog)
	}
	table := terminal.NewTable(m.command.OutOrStdout(), "MAP\tTYPE\tSHARDS\tCOPIES\tMEMBERS")
	for _, info := range catalog.Maps {
		fmt.Fprintf(table, "%s\t%s\t%d\t%d\t%s\n", kvWord(info.Name), cli.Word(info.Type), info.Shards, info.Copies, someWords(info.Members))
		if info.Problem != "" {
			m.note("%s: %s", someWords(info.Members), info.Problem)
		}
	}
	if len(catalog.Silent) > 0 {
		m.note("no answer from %s, so maps may be missing", someWords(catalog.Silent))
	}
	return table.Flush()
}

func mapGetCommand(h host) *cobra.Command {
	m := newMapRun(h, &cobra.Command{
		Use:   "get MAP KEY",
		Short: "Print a value as JSON",
		Long: `Prints the latest confirmed value of a key, as one line of JSON.

Exit codes:
  0  Success.
  1  The key does not exist.
  2  Invalid command line.
  5  Any other failure, such as a map that no member runs.`,
		Example: "  hearsay map get links docs",
	}, (*mapRun).get)
	m.command.Flags().BoolVar(&m.asJSON, "json", false, "print an object with key, value, expires and version")
	return withCodeForMissingKey(m.withKeyFlag())
}

func (m *mapRun) get(ctx context.Context, operands []string) error {
	request, err := m.parseKey(operands[1])
	if err != nil {
		return err
	}
	e, err := m.maps.Get(ctx, request)
	var shown any = e.Value
	switch {
	case err != nil:
		return err
	case m.asJSON:
		shown = e
	case e.Value == nil:
		return fmt.Errorf("the value cannot be shown as JSON: %s: add -json to get it encoded", e.Error)
	case e.Encoded != nil:
		m.note("the value has more than this schema can show: add -json to get all of it encoded")
	}
	_, err = terminal.Escaped(m.command.OutOrStdout()).Write(typedmaps.Line(shown))
	return err
}

func mapPutCommand(h host) *cobra.Command {
	var ttl time.Duration
	m := newMapRun(h, &cobra.Command{
		Use:        "put MAP KEY VALUE",
		SuggestFor: []string{"set"},
		Short:      "Set a value from JSON",
		Long: `Replaces the whole value of a key, and its expiry. VALUE is JSON, or "-" to read JSON from
standard input. The command prints nothing on success.` + mapConditionHelp + mapWriteHelp,
		Example: `  hearsay map put links docs '{"url":"https://example.com/docs"}'
  hearsay map put links sale '{"url":"https://example.com/sale"}' -for 24h`,
	}, func(m *mapRun, ctx context.Context, operands []string) error {
		return m.put(ctx, operands[1], operands[2], ttl)
	})
	cli.DurationVar(m.command.Flags(), &ttl, "for", 0, "expire the key after this `time` (default: never)")
	return m.withCondition().withKeyFlag()
}

func (m *mapRun) put(ctx context.Context, key, value string, ttl time.Duration) error {
	request, err := m.parseKey(key)
	if err != nil {
		return err
	}
	e := typedmaps.Entry{Key: request.Key}
	if ttl > 0 {
		e.TTL = new(ttl.String())
	} else if m.command.Flags().Changed("for") {
		return cli.Usagef("-for %v: give a positive duration, or omit -for", ttl)
	}
	if value == "-" {
		value, err = readJSON(ctx, m.command.InOrStdin(), "an encoded value may have up to 250 KiB")
		if err != nil {
			return err
		}
	}
	e.Value, err = typedstate.JSONOf(value)
	if err != nil {
		return cli.Usagef("VALUE: %v", err)
	}
	_, err = m.maps.Put(ctx, typedmaps.PutRequest{Target: m.target, Entries: []typedmaps.Entry{e}, IfVersion: m.ifVersion})
	if mayHaveWritten(err) {
		return cli.WithCode(exitNotConverged, fmt.Sprintf("%v\nthe write may have happened", err))
	}
	return err
}

// readJSON is readInput for a value in JSON, which an editor may have saved.
func readJSON(ctx context.Context, r io.Reader, limit string) (string, error) {
	input, err := readInput(ctx, r, limit)
	if err != nil {
		return "", err
	}
	text, err := textfile.Decode([]byte(input))
	if err != nil {
		return "", cli.Usagef("standard input: %v", err)
	}
	if !json.Valid(text) { // a failed step of a script must not become the value
		return "", cli.Usagef("standard input is not JSON; a string needs double quotes there")
	}
	return string(text), nil
}

// mayHaveWritten reports whether the error of a write to a map leaves its outcome open.
func mayHaveWritten(err error) bool {
	if refusal, isAnswer := errors.AsType[*admin.Error](err); isAnswer {
		return refusal.Code == admin.CodeUnconfirmed
	}
	return err != nil && !errors.Is(err, admin.ErrUnreachable)
}

func mapDeleteCommand(h host) *cobra.Command {
	return newMapRun(h, &cobra.Command{
		Use:        "delete MAP KEY...",
		SuggestFor: []string{"remove", "rm"},
		Short:      "Delete keys",
		Long:       "Deletes the keys one by one. They need not exist. The command prints nothing on success." + mapConditionHelp + mapWriteHelp,
		Example:    "  hearsay map delete links docs sale",
	}, (*mapRun).delete).withCondition().withKeyFlag()
}

func (m *mapRun) delete(ctx context.Context, operands []string) error {
	if m.ifVersion.IsSet && len(operands) > 2 {
		return cli.Usagef("-if-version is for one key: run the command for each")
	}
	var requests []typedmaps.DeleteRequest
	for _, key := range operands[1:] {
		request, err := m.parseKey(key)
		if err != nil {
			return err
		}
		requests = append(requests, typedmaps.DeleteRequest{KeyRequest: request, IfVersion: m.ifVersion})
	}
	for done, request := range requests {
		err := m.maps.Delete(ctx, request)
		if err == nil {
			continue
		}
		if done > 0 || mayHaveWritten(err) {
			return cli.WithCode(exitNotConverged, fmt.Sprintf("%v\n%d of %d deletions are confirmed", err, done, len(requests)))
		}
		return err
	}
	return nil
}
