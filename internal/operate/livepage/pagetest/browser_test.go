package pagetest

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var (
	screenshots  = flag.String("screenshots", "", "write screenshots to this `folder`")
	replacesOnly = flag.Bool("replace-only", false, "write only the screenshots that the folder has already, such as those of the manual")
)

// browser is a page in a headless Chromium. It uses the Chrome DevTools Protocol over two
// pipes: JSON messages that end with a zero byte.
type browser struct {
	t       *testing.T
	input   io.Writer
	pipe    *os.File // output reads from it
	output  *bufio.Reader
	session string
	calls   int
}

// message is an answer of the browser, or an event, which has no ID.
type message struct {
	ID     int             `json:"id"`
	Method string          `json:"method"`
	Params json.RawMessage `json:"params"`
	Result json.RawMessage `json:"result"`
	Error  *struct{ Message string }
}

// open opens a page of a size.
func open(t *testing.T, url string, width, height int, isDark bool) *browser {
	t.Helper()
	program, err := exec.LookPath("chromium")
	if err != nil {
		testenv.Unavailable(t, "the command chromium is not installed: install the package chromium")
	}
	args := []string{"--headless", "--remote-debugging-pipe", "--user-data-dir=" + t.TempDir(), "--disable-gpu", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic", "--force-color-profile=srgb"}
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // else Chromium refuses to run as root
	}
	inputReader, input, err := os.Pipe()
	check(t, err)
	output, outputWriter, err := os.Pipe()
	check(t, err)
	command := exec.Command(program, args...)
	command.ExtraFiles = []*os.File{inputReader, outputWriter} // the files 3 and 4 of the process
	chromium := process.StartIn(t, "Chromium", command)
	check(t, errors.Join(inputReader.Close(), outputWriter.Close()))
	t.Cleanup(func() {
		_, _ = input.Write([]byte(`{"id":0,"method":"Browser.close"}` + "\x00")) // ends all its processes
		_ = output.SetReadDeadline(testenv.Deadline())
		if _, err := io.Copy(io.Discard, output); err != nil {
			chromium.Kill()
		}
		_ = chromium.AwaitEnd(t)
		_ = errors.Join(input.Close(), output.Close())
	})

	b := &browser{t: t, input: input, pipe: output, output: bufio.NewReader(output)}
	var target struct{ TargetID, SessionID string }
	b.call("Target.createTarget", map[string]any{"url": "about:blank"}, &target)
	b.call("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &target)
	b.session = target.SessionID
	scheme := "light"
	if isDark {
		scheme = "dark"
	}
	b.call("Emulation.setEmulatedMedia", map[string]any{"features": []any{map[string]string{"name": "prefers-color-scheme", "value": scheme}}}, nil)
	b.resize(width, height)
	b.call("Runtime.enable", nil, nil)
	b.call("Log.enable", nil, nil)
	b.call("Page.navigate", map[string]any{"url": url}, nil)
	return b
}

// resize changes the size of the window, and waits until the page has adapted to it.
func (b *browser) resize(width, height int) {
	b.t.Helper()
	b.call("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false}, nil)
	for range 3 { // the new layout, the observers of sizes, and what they draw
		b.evaluate(`new Promise(requestAnimationFrame)`)
	}
}

// reload loads the page again, and waits until the new one has begun.
func (b *browser) reload() {
	b.t.Helper()
	b.evaluate(`globalThis.isOld = true`)
	b.call("Page.reload", nil, nil)
	testenv.Eventually(b.t, "the new page", func() bool { return b.evaluate(`!globalThis.isOld && document.readyState === "complete"`) == true })
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// call calls a method of the protocol. Errors in the page fail the test.
func (b *browser) call(method string, parameters, result any) {
	b.t.Helper()
	b.calls++
	check(b.t, b.pipe.SetReadDeadline(testenv.Deadline().Add(testenv.Hung))) // await ends first, and says more
	request := map[string]any{"id": b.calls, "method": method}
	if parameters != nil {
		request["params"] = parameters
	}
	if b.session != "" {
		request["sessionId"] = b.session
	}
	text, err := json.Marshal(request)
	check(b.t, err)
	_, err = b.input.Write(append(text, 0))
	check(b.t, err)
	for {
		line, err := b.output.ReadBytes(0)
		check(b.t, err)
		var m message
		check(b.t, json.Unmarshal(line[:len(line)-1], &m))
		switch {
		case m.Method == "Runtime.exceptionThrown", m.Method == "Log.entryAdded":
			b.t.Errorf("the page reports %s: %s", m.Method, m.Params)
		case m.ID == b.calls && m.Error != nil:
			b.t.Fatalf("%s: %s", method, m.Error.Message)
		case m.ID == b.calls:
			if result != nil {
				check(b.t, json.Unmarshal(m.Result, result))
			}
			return
		}
	}
}

// evaluate returns the value of a JavaScript expression, which may be a promise.
func (b *browser) evaluate(expression string) any {
	b.t.Helper()
	var answer struct {
		Result           struct{ Value any }
		ExceptionDetails json.RawMessage
	}
	b.call("Runtime.evaluate", map[string]any{"expression": expression, "awaitPromise": true, "returnByValue": true}, &answer)
	if answer.ExceptionDetails != nil {
		b.t.Fatalf("%s: %s", expression, answer.ExceptionDetails)
	}
	return answer.Result.Value
}

// await waits until a JavaScript expression is true. The page evaluates it in each of its
// animation frames.
func (b *browser) await(condition string) {
	b.t.Helper()
	isTrue := b.evaluate(fmt.Sprintf(`new Promise(done => {
		const end = performance.now() + %d;
		const look = () => (%s) ? done(true) : performance.now() > end ? done(false) : requestAnimationFrame(look);
		look();
	})`, testenv.Hung.Milliseconds(), condition))
	if isTrue != true {
		b.screenshot("failure")
		b.t.Fatalf("hung: waited %v for %s", testenv.Hung, condition)
	}
}

// screenshot writes a picture of the whole page if the flag -screenshots is set.
func (b *browser) screenshot(name string) {
	b.t.Helper()
	if *screenshots == "" {
		return
	}
	file := filepath.Join(*screenshots, name+".png")
	if _, err := os.Stat(file); err != nil && *replacesOnly {
		return
	}
	var picture struct{ Data string }
	whole := b.evaluate(`({ x: 0, y: 0, width: innerWidth, height: document.documentElement.scrollHeight, scale: 1 })`)
	b.call("Page.captureScreenshot", map[string]any{"clip": whole, "captureBeyondViewport": true}, &picture)
	data, err := base64.StdEncoding.DecodeString(picture.Data)
	check(b.t, err)
	check(b.t, os.MkdirAll(*screenshots, 0o755))
	check(b.t, os.WriteFile(file, data, 0o644))
}

// tabTo presses Tab until an element has the focus.
func (b *browser) tabTo(selector string) {
	b.t.Helper()
	for range 100 {
		b.press("Tab")
		if b.evaluate(fmt.Sprintf(`document.activeElement.matches(%q)`, selector)) == true {
			return
		}
	}
	b.t.Fatalf("the Tab key does not reach %s", selector)
}

// require fails the test unless a JavaScript expression is true now.
func (b *browser) require(what, condition string) {
	b.t.Helper()
	if got := b.evaluate(condition); got != true {
		b.screenshot("failure")
		b.t.Errorf("want that %s, but got %v", what, got)
	}
}

// press presses a key.
func (b *browser) press(key string) {
	b.t.Helper()
	code, text := map[string]int{"Tab": 9, "Enter": 13, "Escape": 27}[key], map[string]string{"Enter": "\r"}[key]
	for _, kind := range []string{"keyDown", "keyUp"} {
		b.call("Input.dispatchKeyEvent", map[string]any{"type": kind, "key": key, "windowsVirtualKeyCode": code, "text": text}, nil)
	}
}

// settle waits until the animations of the page have ended.
func (b *browser) settle() {
	b.t.Helper()
	b.evaluate(`Promise.all(document.getAnimations().filter(a => a.effect.getComputedTiming().iterations < 10).map(a => a.finished.catch(() => {})))`)
}

// click clicks on the middle of an element.
func (b *browser) click(selector string) {
	b.t.Helper()
	b.clickAs(1, selector)
}

// clickAs is click for a click with a number in a quick series. The second completes a double click.
func (b *browser) clickAs(number int, selector string) {
	b.t.Helper()
	var point struct {
		Result struct{ Value struct{ X, Y float64 } }
	}
	b.call("Runtime.evaluate", map[string]any{"returnByValue": true, "expression": `(() => {
		const element = document.querySelector("` + selector + `");
		element.scrollIntoView({ block: "nearest" });
		const r = element.getBoundingClientRect();
		return { x: r.x + r.width / 2, y: r.y + r.height / 2 };
	})()`}, &point)
	for _, kind := range []string{"mousePressed", "mouseReleased"} {
		b.call("Input.dispatchMouseEvent", map[string]any{"type": kind, "x": point.Result.Value.X, "y": point.Result.Value.Y, "button": "left", "clickCount": number}, nil)
	}
}
