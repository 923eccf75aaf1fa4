package settings

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/config"
)

// KeepNodeIDKey is the setting of Process.KeepsNodeID.
const KeepNodeIDKey = "agent.keep_node_id"

// Process has the settings for the agent's node ID, its HTTP servers, its log and its stop.
type Process struct {
	// KeepsNodeID makes the agent take its node ID from its data directory.
	KeepsNodeID bool
	// Admin is empty for the default address. Metrics and Web are empty if there is no such server.
	Admin, Metrics, Web string
	// LogFormat is "text" or "json".
	LogFormat    string
	LogLevel     slog.Level
	LeaveTimeout time.Duration
}

func processSettings(a *Agent) []config.Setting {
	p := &a.Process
	return []config.Setting{
		config.Boolean(KeepNodeIDKey, &p.KeepsNodeID,
			"Keeps the node ID that `data_dir` belongs to when the host name changes, "+
				"as in a new container. Do not set it where disks are cloned. A service of package `app` with a quorum has it on by default."),
		config.Text("agent.admin", 0, 4096, &p.Admin,
			"Address of the admin API: `unix:///path/to/socket` or `tcp://127.0.0.1:port`. Commands then need it in `-admin` or "+
				"`HEARSAY_ADMIN`, which also override this setting.").WithDefault("the user's socket"),
		config.Parsed("agent.metrics", "address", quoting(ParseMetricsAddress), &p.Metrics,
			"Address at which to serve `/metrics`, `/healthz` and `/readyz` to other hosts, such as `:9746`. Flag: `-metrics`.").WithDefault("none"),
		config.Parsed("agent.web", "address", quoting(ParseWebAddress), &p.Web,
			"Loopback address at which to serve the web UI, such as `127.0.0.1:9747`. Flag: `-web`.").WithDefault("none"),
		config.Choice("agent.log", []string{"text", "json"}, &p.LogFormat, "Format of the log. Flag: `-log`.").WithValue("text"),
		config.Parsed("agent.log_level", "debug, info, warn, error", quoting(ParseLevel), &p.LogLevel,
			"Minimum level to log. Flag: `-log-level`.").WithValue("info"),
		config.Duration("agent.leave_timeout", time.Millisecond, 10*time.Minute, 5*time.Second, &p.LeaveTimeout,
			"Maximum time to drain and leave the cluster. Flag: `-leave-timeout`."),
	}
}

// quoting makes the errors of parse name the text.
func quoting[T any](parse func(string) (T, error)) func(string) (T, error) {
	return func(text string) (T, error) {
		value, err := parse(text)
		if err != nil {
			err = fmt.Errorf("%q is invalid: %w", notation.Abridge(text), err)
		}
		return value, err
	}
}

// isNone reports whether a text stands for no address, as when a later file turns a server off.
func isNone(text string) bool {
	return slices.Contains([]string{"", "none", "off", "false"}, strings.ToLower(text))
}

// ParseMetricsAddress parses host:port. The host may be missing or a star.
func ParseMetricsAddress(text string) (string, error) {
	if isNone(text) {
		return "", nil
	}
	address := strings.TrimPrefix(text, "*")
	_, port, _ := net.SplitHostPort(address) // after an error, the port is empty
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return "", errors.New("give an address with its port, such as :9746")
	}
	return address, nil
}

// ParseWebAddress parses a loopback address with its port.
func ParseWebAddress(text string) (string, error) {
	if isNone(text) {
		return "", nil
	}
	if parsed, _ := netip.ParseAddrPort(text); !parsed.Addr().Unmap().IsLoopback() {
		return "", errors.New("give a loopback address with its port, such as 127.0.0.1:9747; for remote access, use ssh -L")
	}
	return text, nil
}

// ParseLevel parses a log level.
func ParseLevel(text string) (level slog.Level, err error) {
	if strings.EqualFold(text, "warning") {
		return slog.LevelWarn, nil
	}
	if level.UnmarshalText([]byte(text)) != nil {
		return 0, errors.New("give debug, info, warn or error")
	}
	return level, nil
}
