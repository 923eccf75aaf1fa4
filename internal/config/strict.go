package config

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/strict"
)

// This file decides which warnings fail -strict. Its rules are frozen: they refuse nothing that a release has accepted.

// maxTypos is the edit distance up to which a variable counts as a misspelt setting.
const maxTypos = 2

// frozenKeys are the settings of release 0.3, the first with -strict. Add none: a variable that resembles a later setting,
// such as HEARSAY_DATADIR, may belong to a deployment that is older than that setting.
var frozenKeys = strings.Fields(`
	additional_transports advertise agent.admin_group agent.changes_file agent.checks agent.dns agent.dns_domain agent.handlers
	agent.max_streams agent.on_event agent.placements agent.read_only agent.read_only_group agent.schema app_version cluster
	gossip_interval labels memory.address memory.allow memory.datagram_budget memory.deny memory.duplicate memory.inbox_slots
	memory.interval memory.latency memory.loss memory.max_envelope_bytes memory.queue_envelopes memory.report_unreachable
	memory.seed memory.spread node_id observer pause_tolerance probe_interval quic.advertise quic.allow quic.backoff_max
	quic.backoff_min quic.ca_file quic.cert_file quic.deny quic.dial_timeout quic.handshake_rate quic.idle_timeout
	quic.inbox_slots quic.keep_alive quic.key_file quic.listen quic.max_connections quic.max_datagram_bytes
	quic.max_dials_in_flight quic.max_envelope_bytes quic.post_quantum quic.queue_bytes quic.queue_envelopes quic.queue_expiry
	quic.reload_interval quic.stream_bytes quic.stream_timeout quick_return roles seed_interval seeds seeds_file services
	start_alone_after state_budget state_file state_memory takeover tick_interval tombstone_retention topology_interval
	transport udp.advertise udp.allow udp.deny udp.inbox_slots udp.insecure udp.key_file udp.listen udp.max_datagram_bytes
	udp.plaintext udp.read_buffer_bytes udp.receive_max_bytes udp.reload_interval udp.send_queue udp.senders
	udp.unknown_source_rate udp.write_buffer_bytes zone`)

// plainFlagKeys are the settings with free text that release 0.3 had only as flags, whose text it did not examine.
var plainFlagKeys = []string{"agent.admin", "agent.kv_file", "agent.metrics", "agent.web"}

// warnFunc is warn or warnStrictly.
type warnFunc func(at Problem, format string, args ...any)

// warnStrictly adds a warning that fails -strict. New warnings use warn; see package strict.
func (r *reader) warnStrictly(at Problem, format string, args ...any) {
	r.warn(at, format, args...)
	r.settings.strictMessages = append(r.settings.strictMessages, fmt.Sprintf(format, args...))
}

func (s *Settings) logWarnings() {
	log := cmp.Or(s.Node.Logger, slog.Default())
	for _, warning := range s.Warnings {
		if slices.Contains(s.strictMessages, warning.Message) {
			strict.Warn(log, warning.Error())
		} else {
			log.Warn(warning.Error())
		}
	}
}

// warnerOfText returns how to warn about the text of a value.
func (r *reader) warnerOfText(s Setting, at Problem) warnFunc {
	isFrozenVariable := at.Field == s.variable() && slices.Contains(frozenKeys, s.key)
	switch {
	case at.Source == sourceEnvironment && !isFrozenVariable:
		return r.warn
	case at.Source == sourceFlag && slices.Contains(plainFlagKeys, s.key):
		return r.warn
	}
	return r.warnStrictly
}

// warnerOfLoss returns how to warn about discarded entries. Overriding a file or a variable passes -strict.
func (r *reader) warnerOfLoss(lost []entry) warnFunc {
	if slices.Contains(sourcesOf(lost), sourceFlag) {
		return r.warnStrictly
	}
	return r.warn
}

// warnerOfVariable returns how to warn about a variable that is not a setting. bare is its name in capitals, without the prefix.
func (r *reader) warnerOfVariable(name, bare string) warnFunc {
	for _, s := range r.frozenSettings() {
		if s.isMisspeltAs(name) || s.isMeantBy(bare) {
			return r.warnStrictly
		}
	}
	return r.warn
}

// isMisspeltSetting reports whether a variable is so close to a setting of the node that it is an error.
func (r *reader) isMisspeltSetting(variable string) bool {
	return slices.ContainsFunc(r.frozenSettings(), func(s Setting) bool {
		return s.section() != agentSection && s.isMisspeltAs(variable)
	})
}

func (r *reader) frozenSettings() []Setting {
	return slices.DeleteFunc(slices.Clone(r.table), func(s Setting) bool { return !slices.Contains(frozenKeys, s.key) })
}

func (s Setting) isMisspeltAs(variable string) bool {
	return strings.HasPrefix(variable, variablePrefix) && closest(variable, []string{s.variable()}, maxTypos) != ""
}

// isMeantBy reports whether a variable without its prefix spells the setting differently, lacks its section, or names one entry.
func (s Setting) isMeantBy(bare string) bool {
	switch folded(bare) {
	case folded(strings.ReplaceAll(s.key, ".", "")):
		return true
	case folded(strings.TrimPrefix(s.key, s.section()+".")):
		return s.section() != "memory" && s.section() != agentSection
	}
	return s.hasNames && strings.HasPrefix(variablePrefix+bare, s.variable()+"_")
}
