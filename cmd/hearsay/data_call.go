package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/internal/data/messagejson"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
)

const (
	// maxInputBytes limits a request on standard input. JSON is longer than its encoded message.
	maxInputBytes = 16 * hearsay.MaxCallBytes
	// maxAnswerMargin is the most time that is kept for the node's answer after the end of a call.
	maxAnswerMargin = time.Second
	// completionTimeout is how long a shell waits for the names of methods and members.
	completionTimeout = time.Second
)

// callFilterKeys are the flags that choose receivers.
var callFilterKeys = []string{"role", "label", "zone"}

// call contains the command line of "hearsay call", and its connection.
type call struct {
	nodeFlags
	members               []string
	filter                admin.Filter
	isList, asJSON, isRaw bool
	// method and input are the operands. The input is the text of the request.
	method, input string
	isPiped       bool

	command *cobra.Command
	node    *admin.Client
}

func callCommand(h host) *cobra.Command {
	c := call{nodeFlags: nodeFlags{host: h}}
	c.command = &cobra.Command{
		Use:   "call [METHOD] [REQUEST|-]",
		Short: "Call a method on members, or list the available methods",
		Long: `Calls METHOD on every member that handles it and prints one line per response. The exit code is
1 if any call fails. Members that do not handle the method are skipped, which is an error only
if you name them with -member. Without METHOD, the command lists the available methods.

Use -role, -label and -zone to select members. If no live member matches, no call is made and
the exit code is 1.

Without -timeout, the command waits for as long as the handlers run, but not for a member that is
dead or unreachable. If you interrupt it, the programs of agents run on. With -timeout, they are
stopped when that time is over. A handler's stop_on setting changes both.

REQUEST is a message in protobuf's JSON mapping, or "-" to read it from standard input. It
defaults to an empty message. The request is validated against each member's schema first; if
any rejects it, no member is called. A method without a schema receives the request verbatim,
and -raw prints its response verbatim.`,
		Example: `  hearsay call
  hearsay call app.v1.Cache/Drop '{"name":"x"}'
  hearsay call config/reload -member n2 -member n3 -timeout 1m
  hearsay call uptime -role web -zone eu-1
  hearsay call logs/tail 100 -member n2 -raw
  hearsay call -list app.v1.Cache/Drop`,
		RunE:              func(command *cobra.Command, operands []string) error { return c.run(command.Context(), operands) },
		ValidArgsFunction: c.completeMethod,
	}
	flags := c.command.Flags()
	c.register(flags)
	timeout := flags.Lookup("timeout") // its default still limits all but the call itself
	timeout.Usage, timeout.DefValue = "maximum `time` for the command, and so for the handlers (default: as long as they run)", "0"
	flags.StringArrayVar(&c.members, "member", nil, "call only the member with this `ID` (repeatable)")
	filterFlags(flags, &c.filter, callFilterKeys...)
	flags.BoolVar(&c.isRaw, "raw", false, "print only the responses, without member IDs or quotes; errors go to standard error")
	flags.BoolVar(&c.isList, "list", false, "list the methods, or show the request and response types of METHOD, without calling it")
	flags.BoolVar(&c.asJSON, "json", false, "print a JSON array with one object per member: member, plus either response, or bytes (base64) and text (if UTF-8), or failure, error and not_called; when listing, print the response of /v1/methods")
	_ = c.command.RegisterFlagCompletionFunc("member", c.completeMember) // fails only for an unknown flag
	return c.command
}

func (c *call) run(ctx context.Context, operands []string) (err error) {
	if c.isList && len(operands) > 1 {
		return cli.Usagef("-list calls nothing: omit the request, or -list")
	}
	if c.isRaw && (c.asJSON || c.isList || len(operands) == 0) {
		return cli.Usagef("-raw prints the responses of a call: give METHOD, and omit -json and -list")
	}
	if len(operands) > 0 {
		c.method = operands[0]
		if c.method == "" {
			return cli.Usagef("METHOD is empty; \"%s\" lists the methods", c.commandLine(c.members))
		}
	}
	if c.node, err = c.connect(); err != nil {
		return err
	}
	defer c.node.Close()
	c.node.OnFreshness = noteStaleness(c.command.ErrOrStderr())
	if len(operands) > 1 {
		c.input, c.isPiped = operands[1], operands[1] == "-"
		if c.isPiped {
			if c.input, err = readInput(ctx, c.command.InOrStdin(), fmt.Sprint("a call is limited to ", hearsay.MaxCallBytes)); err != nil {
				return err
			}
		}
		if c.input == "" { // a failed step of a script must not call all members
			return cli.Usagef("the request is empty; to send an empty one, omit it:\n  %s", c.commandLine(c.members, c.method))
		}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, c.timeout, fmt.Errorf("not completed within %v", c.timeout))
	defer cancel()
	if c.isList || c.method == "" {
		err = c.list(ctx)
	} else {
		err = c.callMembers(ctx)
	}
	switch {
	case errors.Is(err, hearsay.ErrObserver):
		return errors.New("the node is an observer, and only members can call: give the address of a member's admin API with -admin")
	case errors.Is(err, context.DeadlineExceeded): // only the node's refusal matches: ctx has another cause
		return fmt.Errorf("the node has not joined a cluster, still waits for members, or is too busy to call: hearsay status shows the cause\n%w", err)
	}
	return withRemedy(c.address, err)
}

// readInput reads until the input or ctx ends. limit ends the error for an input that is far too large.
func readInput(ctx context.Context, r io.Reader, limit string) (string, error) {
	var text []byte
	done := make(chan error, 1)
	go func() {
		var err error
		text, err = io.ReadAll(io.LimitReader(r, maxInputBytes+1))
		done <- err
	}()
	select {
	case <-ctx.Done():
		return "", context.Cause(ctx)
	case err := <-done:
		if len(text) > maxInputBytes {
			err = fmt.Errorf("standard input has more than %d bytes, and %s", maxInputBytes, limit)
		}
		return string(text), err
	}
}

// describe asks the members for a method, or for all. It takes a quarter of -timeout at most, so that a
// crashed member leaves time to call the others. It asks again if the node did not know its cluster in that time.
func (c *call) describe(ctx context.Context, method string, members []string) (admin.Methods, error) {
	const attempts = 3 // the last quarter is for the call
	for attempt := 1; ; attempt++ {
		found, err := c.node.Methods(ctx, method, admin.Receivers{Members: members, Filter: c.filter, Timeout: max(c.timeout/4, 1)})
		if refusal, ok := errors.AsType[*admin.Error](err); !ok || refusal.Code != admin.CodeTimeout || attempt == attempts {
			return found, err
		}
	}
}

// list prints the methods, or the messages of one.
func (c *call) list(ctx context.Context) error {
	found, err := c.describe(ctx, c.method, c.members)
	if err != nil {
		return err
	}
	if c.method != "" && len(found.Methods) == 0 {
		return c.unknownMethod(ctx, found)
	}
	switch stdout := c.command.OutOrStdout(); {
	case c.asJSON:
		err = printJSON(stdout, found)
	case len(found.Methods) > 0:
		err = printMethods(stdout, found.Methods, c.method != "")
	case len(found.Failed) == 0:
		_, err = fmt.Fprintln(stdout, choose(c.members == nil && c.filter.IsZero(), "no member handles a method", "these members handle no method"))
	}
	return errors.Join(err, unknownTo(found.Failed))
}

// printMethods prints one line for each method, with the types of its messages or with their fields.
func printMethods(w io.Writer, methods []admin.Method, withFields bool) error {
	table := terminal.NewTable(w, "METHOD\tREQUEST\tRESPONSE\tMEMBERS")
	for _, m := range methods {
		request, response := requestOf(m).String(), responseOf(m).String()
		if withFields {
			request, response = request+" "+requestOf(m).example(), response+" "+responseOf(m).example()
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", cli.Word(m.Name), request, response, someWords(m.Members))
	}
	return table.Flush()
}

// unknownTo returns the error for members that have not described their methods, or nil.
func unknownTo(failed []admin.Answer) error {
	if len(failed) == 0 {
		return nil
	}
	var ids []string
	for _, a := range failed {
		if a.Error == failed[0].Error {
			ids = append(ids, a.Member)
		}
	}
	others := slices.DeleteFunc(slices.Clone(failed), func(a admin.Answer) bool { return a.Error == failed[0].Error })
	return errors.Join(fmt.Errorf("the methods of %s are unknown: %s%s", someWords(ids), terminal.Printable(failed[0].Error), remedyOf(failed[0])), unknownTo(others))
}

// remedyOf returns the end of a line about a failure.
func remedyOf(a admin.Answer) string {
	switch a.Failure {
	case admin.FailureGone:
		return "; hearsay members lists the members"
	case admin.FailureNoAnswer:
		return "; give a longer -timeout, or run hearsay doctor"
	}
	return ""
}

// unknownMethod returns the error for a method that none of the asked members has described.
func (c *call) unknownMethod(ctx context.Context, found admin.Methods) error {
	if len(found.Without) == 0 && len(found.Failed) > 0 {
		return unknownTo(found.Failed)
	}
	all, err := c.describe(ctx, "", nil)
	if err != nil {
		return err
	}
	var names, handlers []string
	for _, m := range all.Methods {
		names = append(names, m.Name)
		if m.Name == c.method {
			handlers = append(handlers, m.Members...)
		}
	}
	nobody := "no member"
	if !c.filter.IsZero() {
		nobody += " with " + terminal.Printable(c.filter.String())
	}
	switch like := similarMethods(c.method, slices.Compact(names)); {
	case len(handlers) > 0:
		err = fmt.Errorf("%s is handled by %s, not by %s; to call these:\n  %s", cli.Word(c.method), someWords(handlers), someWords(found.Without), c.again(nil, c.method, c.input))
	case len(like) == 1:
		err = fmt.Errorf("%s handles %s, did you mean %s?\n  %s", nobody, cli.Word(c.method), cli.Word(like[0]), c.again(c.members, like[0], c.input))
	case len(like) > 1:
		err = fmt.Errorf("%s handles %s, did you mean one of %s?", nobody, cli.Word(c.method), someWords(like))
	default:
		err = fmt.Errorf("%s handles %s; to list the methods:\n  %s", nobody, cli.Word(c.method), c.commandLine(nil))
	}
	return errors.Join(unknownTo(found.Failed), err)
}

// similarMethods returns the names that resemble an unknown one, or contain it.
func similarMethods(unknown string, names []string) []string {
	like := similar(unknown, names)
	return slices.DeleteFunc(names, func(name string) bool {
		return !slices.Contains(like, name) && !strings.Contains(strings.ToLower(name), strings.ToLower(unknown))
	})
}

// again returns the command line of the user with other members, another method or another request.
func (c *call) again(members []string, method, input string) string {
	operands := []string{method}
	if c.isPiped && input == c.input {
		input = "-"
	}
	if input != "" {
		operands = append(operands, input)
	}
	return c.commandLine(members, operands...)
}

// commandLine returns a command line for a shell, with the flags of the user.
func (c *call) commandLine(members []string, operands ...string) string {
	line := []string{"hearsay", "call"}
	for _, name := range []string{"admin", "timeout"} {
		if f := c.command.Flags().Lookup(name); f.Changed {
			line = append(line, "-"+name, cli.ShellWord(f.Value.String()))
		}
	}
	if c.asJSON {
		line = append(line, "-json")
	}
	if c.isList {
		line = append(line, "-list")
	}
	if c.isRaw && len(operands) > 0 {
		line = append(line, "-raw")
	}
	conditions := c.filter.Query()
	for _, key := range callFilterKeys { // a remedy must not call more members than the user has chosen
		for _, value := range conditions[key] {
			line = append(line, "-"+key, cli.ShellWord(value))
		}
	}
	for _, id := range members {
		line = append(line, "-member", cli.ShellWord(id))
	}
	if slices.ContainsFunc(operands, func(o string) bool { return o != "-" && strings.HasPrefix(o, "-") }) {
		line = append(line, "--")
	}
	for _, operand := range operands {
		line = append(line, cli.ShellWord(operand))
	}
	return strings.Join(line, " ")
}

// answer is the answer of a member, with its response as JSON if the method has a schema.
type answer struct {
	Member    string          `json:"member"`
	Response  json.RawMessage `json:"response,omitempty"`
	Bytes     []byte          `json:"bytes,omitzero"`
	Text      *string         `json:"text,omitempty"`
	Failure   admin.Failure   `json:"failure,omitempty"`
	Error     string          `json:"error,omitempty"`
	NotCalled bool            `json:"not_called,omitempty"`
}

func (c *call) callMembers(ctx context.Context) error {
	found, err := c.describe(ctx, c.method, c.members)
	if err != nil {
		return err
	}
	if len(found.Methods) == 0 {
		return c.unknownMethod(ctx, found)
	}
	// A member that has not described the method may still handle it. The call gives its answer.
	usual := &found.Methods[0]
	for _, a := range found.Failed {
		usual.Members = append(usual.Members, a.Member)
	}
	receivers, err := c.encode(found.Methods)
	if err != nil {
		return err
	}
	received := c.send(ctx, receivers)
	for _, id := range found.Without {
		received = append(received, admin.Answer{Member: id, Failure: admin.FailureNoHandler, Error: hearsay.ErrNoHandler.Error(), NotCalled: true})
	}
	slices.SortFunc(received, func(a, b admin.Answer) int { return cmp.Compare(a.Member, b.Member) })
	responses := make(map[string]message)
	for _, m := range found.Methods {
		response := responseOf(m)
		for _, id := range m.Members {
			responses[id] = response
		}
	}
	answers, skipped := []answer{}, []string{}
	for _, a := range received {
		if a.Failure == admin.FailureNoHandler && c.members == nil && slices.ContainsFunc(received, hasHandler) {
			skipped = append(skipped, a.Member)
		} else {
			answers = append(answers, decodeAnswer(a, responses[a.Member]))
		}
	}
	return c.report(answers, skipped)
}

func hasHandler(a admin.Answer) bool { return a.Failure != admin.FailureNoHandler }

// typedRequest is what one call sends to its receivers.
type typedRequest struct {
	// encoded is the request.
	encoded string
	// outlines has the types of request and response. The receivers check them, because one may have failed to describe the
	// method, or have restarted since.
	outlines string
}

// outlinesOf returns typedRequest.outlines for a method.
func outlinesOf(m admin.Method) []byte {
	return methods.DescribedOutlines(m.Name,
		methods.Described{Set: m.RequestSchema, Name: m.RequestType},
		methods.Described{Set: m.ResponseSchema, Name: m.ResponseType})
}

// encode encodes the input with the schema of each member. It returns the IDs of the receivers by request.
func (c *call) encode(methods []admin.Method) (map[typedRequest][]string, error) {
	receivers := make(map[typedRequest][]string)
	var fitting []string
	var unfit *admin.Method
	var problem error
	for i, m := range methods {
		request, err := requestOf(m).encode(c.input)
		if requestOf(m).isPlain() != requestOf(methods[0]).isPlain() && c.input != "" {
			err = errors.New("some members take plain bytes, and others JSON")
		}
		switch {
		case errors.Is(err, messagejson.ErrTooLarge):
			return nil, fmt.Errorf("the request has more than %d bytes, which is the limit for a call", hearsay.MaxCallBytes)
		case err == nil && len(request) > hearsay.MaxCallBytes:
			return nil, fmt.Errorf("the request has %d bytes, and a call is limited to %d", len(request), hearsay.MaxCallBytes)
		case err == nil:
			typed := typedRequest{string(request), string(outlinesOf(m))}
			receivers[typed] = append(receivers[typed], m.Members...)
			fitting = append(fitting, m.Members...)
		case unfit == nil:
			unfit, problem = &methods[i], err
		}
	}
	if unfit == nil {
		return receivers, nil
	}
	request, cause := requestOf(*unfit), terminal.Printable(problem.Error())
	if len(fitting) > 0 {
		return nil, fmt.Errorf("no member was called, because their schemas differ and the request does not fit that of %s: %s\nto call only the members that it fits:\n  %s",
			someWords(unfit.Members), cause, c.again(fitting, c.method, c.input))
	}
	if corrected, ok := request.correct(c.input); ok && len(corrected) < maxShownRequest {
		return nil, cli.Usagef("the request is not a valid %v: %s; did you mean this?\n  %s", request, cause, c.again(c.members, c.method, corrected))
	}
	return nil, cli.Usagef("the request is not a valid %v: %s; use this template:\n  %s", request, cause, c.again(c.members, c.method, request.example()))
}

// maxShownRequest is the length up to which an error repeats a request.
const maxShownRequest = 2000

// send makes one call for each request, all at the same time.
func (c *call) send(ctx context.Context, receivers map[typedRequest][]string) (all []admin.Answer) {
	ctx, timeout, end := c.beginWait(ctx)
	defer end()
	var mu sync.Mutex
	var calls sync.WaitGroup
	for request, members := range receivers {
		calls.Go(func() {
			ctx := methods.WithOutlines(ctx, c.method, []byte(request.outlines))
			answers, err := c.node.Call(ctx, c.method, []byte(request.encoded), admin.Receivers{Members: members, Timeout: timeout})
			if err != nil { // the answers to other requests still count
				_, isRefused := errors.AsType[*admin.Error](err)
				for _, id := range members {
					answers = append(answers, admin.Answer{Member: id, Failure: admin.FailureNoAnswer, Error: err.Error(), NotCalled: isRefused})
				}
			}
			mu.Lock()
			defer mu.Unlock()
			all = append(all, answers...)
		})
	}
	calls.Wait()
	return all
}

func decodeAnswer(a admin.Answer, response message) answer {
	decoded := answer{Member: a.Member, Failure: a.Failure, Error: a.Error, NotCalled: a.NotCalled}
	switch {
	case a.Failure != "":
	case response.isPlain():
		decoded.Bytes = append([]byte{}, a.Response...)
		if utf8.Valid(a.Response) {
			decoded.Text = new(string(a.Response))
		}
	default:
		var err error
		if decoded.Response, err = response.typed.Decode(a.Response); err != nil {
			decoded.Failure, decoded.Error = admin.FailureInvalid, fmt.Sprintf("the handler has run, but its response is not a valid %v: %v", response, err)
		}
	}
	return decoded
}

// report prints the answers, and returns an error if one is a failure. skipped has the members without the method.
func (c *call) report(answers []answer, skipped []string) (err error) {
	switch stdout := c.command.OutOrStdout(); {
	case c.asJSON:
		err = printJSON(stdout, answers)
	case c.isRaw:
		failures := slices.DeleteFunc(slices.Clone(answers), func(a answer) bool { return a.Failure == "" })
		err = errors.Join(printResponses(stdout, answers), printAnswers(c.command.ErrOrStderr(), failures))
	default:
		err = printAnswers(stdout, answers)
	}
	if len(skipped) > 0 {
		fmt.Fprintf(c.command.ErrOrStderr(), "without this method, and not called: %s\n", someWords(skipped))
	}
	var failed []string
	for _, a := range answers {
		if a.Failure != "" {
			failed = append(failed, a.Member)
		}
	}
	if len(failed) > 0 {
		err = errors.Join(err, fmt.Errorf("%d of %d failed: %s", len(failed), len(answers), someWords(failed)))
	}
	return err
}

func printAnswers(w io.Writer, answers []answer) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, a := range answers {
		var text string
		switch isUncertain := a.Failure == admin.FailureNoAnswer || a.Failure == admin.FailureGone; {
		case a.Failure != "":
			text = "error: " + a.Error + choose(isUncertain && !a.NotCalled, "; the handler may have run", "")
		case a.Bytes != nil:
			text = fmt.Sprintf("%q", a.Bytes)
		default:
			text = string(a.Response)
		}
		fmt.Fprintf(table, "%s\t%s\n", cli.Word(a.Member), terminal.Printable(text))
	}
	return table.Flush()
}

// printResponses prints the responses as they are, if that is safe. JSON, and each of several, ends with a line break.
func printResponses(w io.Writer, answers []answer) error {
	for _, a := range answers {
		text := slices.Concat(a.Bytes, a.Response)
		if (len(answers) > 1 || a.Response != nil) && !bytes.HasSuffix(text, []byte("\n")) {
			text = append(text, '\n')
		}
		if a.Failure != "" {
			continue
		}
		if err := printValue(w, admin.KVEntry{Value: text}, cli.IsTerminal(w)); err != nil {
			return err
		}
	}
	return nil
}

func (c *call) completeMethod(command *cobra.Command, operands []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
	if len(operands) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return c.complete(command.Context(), func(ctx context.Context, node *admin.Client) (names []string) {
		found, _ := node.Methods(ctx, "", admin.Receivers{Members: c.members, Filter: c.filter, Timeout: completionTimeout})
		for _, m := range found.Methods {
			names = append(names, m.Name)
		}
		return slices.Compact(names)
	})
}

func (c *call) completeMember(command *cobra.Command, _ []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
	return c.complete(command.Context(), func(ctx context.Context, node *admin.Client) (ids []string) {
		if view, err := node.Members(ctx); err == nil {
			for m := range members.Callable(view) {
				ids = append(ids, m.ID)
			}
		}
		return ids
	})
}

// complete returns the words that ask gets from the node, without those that a shell could interpret.
func (c *call) complete(ctx context.Context, ask func(context.Context, *admin.Client) []string) ([]cobra.Completion, cobra.ShellCompDirective) {
	node, err := c.connect()
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	defer node.Close()
	ctx, cancel := context.WithTimeout(ctx, 2*completionTimeout)
	defer cancel()
	return slices.DeleteFunc(ask(ctx, node), func(w string) bool { return cli.ShellWord(w) != w }), cobra.ShellCompDirectiveNoFileComp
}
