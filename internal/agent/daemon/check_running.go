package daemon

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	osuser "os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent/adminaddr"
)

// A check that guards a restart has the same command line as that of a pipeline. What tells them apart is an agent that this user
// runs on this host from the same configuration. So each daemon serves its profile beside its admin API, and a check looks for one
// that matches. An agent that does not answer counts as absent.

const (
	// profilePath is served only at the main address, and is no part of the admin API.
	profilePath = "/internal/profile"
	// profileTimeout is how long a check waits for one agent.
	profileTimeout  = 5 * time.Second
	maxProfileBytes = 1 << 20
)

// profile says how an agent runs. The check of a later release reads it, so the names in JSON are stable.
type profile struct {
	// Host is the host's name. A tunnel can lead a local address to another host.
	Host string `json:"host"`
	// User is the result of userID.
	User string `json:"user"`
	// Groups are the supplementary groups of the process. Its service manager may have added some to those of the user.
	Groups []int `json:"groups"`
	// File is the absolute path of -config, or empty.
	File string `json:"file"`
	// Ports are those on which it listens.
	Ports []uint16 `json:"ports"`
	// Digests has the result of Config.digests for the settings in effect.
	Digests map[string]string `json:"digests"`
	// WebLink is the secret link to its web UI, for "hearsay ui". It is empty without one.
	WebLink string `json:"web_link,omitempty"`
}

// profile returns the profile of this process, for a configuration whose parts are prepared.
func (c *Config) profile() *profile {
	host, _ := os.Hostname()    // after an error, a check gets the same empty name
	groups, _ := os.Getgroups() // without them, a check is only stricter
	return &profile{Host: host, User: userID(), Groups: groups, File: absolute(c.Options.File), Ports: c.Ports(), Digests: c.digests()}
}

// digests returns a hash of the value of each setting, by its key. A check only compares them, and the arguments of a
// program may be secret.
func (c *Config) digests() map[string]string {
	texts := map[string]string{}
	for _, v := range c.Settings.Values() {
		texts[v.Key] = v.Text
	}
	texts[adminKey] = c.adminAddress()
	// The same file can have several names, depending on the working directory and on how -config is spelled.
	for key, name := range map[string]string{
		"data_dir": c.Settings.Node.DataDir, "state_file": c.Settings.Node.StateFile, "agent.changes_file": c.Agent.Service.ChangesFile,
		"agent.kv_file": c.Agent.Store.File, "agent.quorum.dir": c.Agent.Quorum.Dir,
	} {
		texts[key] = absolute(name)
	}
	for key, text := range texts {
		texts[key] = fmt.Sprintf("%x", sha256.Sum256([]byte(text)))
	}
	return texts
}

// NoteReload tells later checks that the daemon has taken the values of some settings from another configuration.
func (r *Running) NoteReload(c *Config, keys []string) {
	next, reloaded := *r.profile.Load(), c.digests()
	next.Digests = maps.Clone(next.Digests)
	for _, key := range keys {
		next.Digests[key] = reloaded[key]
	}
	r.profile.Store(&next)
}

// withProfile adds the present profile to the admin API.
func withProfile(api http.Handler, present func() *profile) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if request.Method != http.MethodGet || request.URL.Path != profilePath {
			api.ServeHTTP(w, request)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(present()) // after an error, the client has gone
	})
}

// findRunning returns the profile of the agent that a check is about, or nil.
func (c *Config) findRunning() *profile {
	for _, address := range c.possibleAddresses() {
		found, err := c.Options.Host.askProfile(address)
		if errors.Is(err, context.DeadlineExceeded) {
			c.Log.WarnContext(aboutHost, "a running agent does not answer, so the check cannot tell which settings a restart would change",
				"admin", address)
		}
		if err == nil && c.isRunBy(found) {
			c.Log.Info("an agent runs from this configuration, so the settings that differ from its own must work on this host",
				"admin", address)
			return found
		}
	}
	return nil
}

// possibleAddresses returns the admin addresses at which an agent with this configuration may run. The edit may have moved
// the address away from the default, or changed the port after which the socket of a service is named.
func (c *Config) possibleAddresses() (addresses []string) {
	given := c.adminAddress()
	if given != "" {
		addresses = append(addresses, given)
	}
	if given != "" && c.Options.File == "" {
		return addresses // nothing but the address tells that these flags are those of an agent
	}
	usual, err := adminaddr.Default(false)
	if err != nil {
		return addresses
	}
	for _, address := range append([]string{usual}, adminaddr.Others()...) {
		if address != given {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// isRunBy reports whether an agent runs on this host, as this user, and from this configuration.
func (c *Config) isRunBy(agent *profile) bool {
	own := c.profile()
	if agent.Host != own.Host || agent.User != own.User || !isSameSource(agent.File, own.File) {
		return false
	}
	// An edit of the file can rename the member. With a flag or a variable, one file serves for several members.
	return !slices.ContainsFunc([]string{"node_id", "cluster"}, func(key string) bool {
		source := c.SourceOf(key)
		isOutsideFile := own.File == "" || source == "flag" || strings.HasPrefix(source, "HEARSAY_")
		return isOutsideFile && agent.Digests[key] != own.Digests[key]
	})
}

// errOtherProgram means that the server at an admin address is no agent.
var errOtherProgram = errors.New("another program answers")

// askProfile returns the profile of the daemon at an admin address.
func (h Host) askProfile(address string) (*profile, error) {
	if err := admin.CheckAddress(address); err != nil { // such as one of another host
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), profileTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+profilePath, nil)
	if err != nil {
		return nil, err
	}
	network, at, _ := strings.Cut(address, "://")
	dial := func(context.Context, string, string) (net.Conn, error) { return h.Dial(ctx, network, at) }
	answer, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	if !strings.HasPrefix(answer.Header.Get("Content-Type"), "application/json") { // every release has its errors in JSON
		return nil, errOtherProgram
	}
	if answer.StatusCode != http.StatusOK {
		return nil, errors.New(answer.Status)
	}
	found := new(profile)
	return found, json.NewDecoder(io.LimitReader(answer.Body, maxProfileBytes)).Decode(found)
}

// isSameSource reports whether two values of -config name the same file or directory, or are both empty.
func isSameSource(a, b string) bool {
	first, firstErr := os.Stat(a)
	second, secondErr := os.Stat(b)
	if firstErr != nil || secondErr != nil {
		return a == b
	}
	return os.SameFile(first, second)
}

// absolute returns the absolute path of a file. An empty name stays empty.
func absolute(name string) string {
	path, err := filepath.Abs(name)
	if name == "" || err != nil {
		return name
	}
	return path
}

// userID identifies the user of this process. On Unix, a user need not have an account.
func userID() string {
	if id := os.Geteuid(); id >= 0 {
		return strconv.Itoa(id)
	}
	user, err := osuser.Current()
	if err != nil {
		return ""
	}
	return user.Uid
}
