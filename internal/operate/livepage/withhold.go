package livepage

import (
	"regexp"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay"
)

// Every user of the host can open the page, so it must show no key or value of a map. But some findings of maps quote a key, or the
// error of a Store, which can contain anything, and a job can fail with such an error. Other members send these texts, so
// they are cut here. "hearsay doctor" prints them whole.

// withheld replaces the rest of a text.
const withheld = "[may quote a key or value; hearsay doctor has the whole text]"

// mapKindPrefix begins the kinds of the findings of package sharded.
const mapKindPrefix = "shard_"

// keylessKinds are the findings of package sharded that name only shards, members and settings.
var keylessKinds = []string{
	"shard_below_copies", "shard_began_without_data", "shard_clock_wrong", "shard_data_missing", "shard_link_missing",
	"shard_replica_abandoned", "shard_settings_differ", "shard_store_foreign", "shard_too_few_replicas", "shard_waits_for_members",
}

// plainProblems describes the other findings of package sharded without their details. Their remedies are fixed texts.
var plainProblems = map[string]string{
	"shard_copy_failed":         "some shards are not being replicated",
	"shard_handler_stuck":       "a handler is stuck, and blocks its shard",
	"shard_key_failed":          "some keys cannot be read or replicated",
	"shard_store_failed":        "the store has returned an error",
	"shard_routes_missing":      "the member cannot take HTTP requests from other members",
	"shard_store_upkeep_failed": "the store could not be compacted",
}

var (
	// beforeKey matches the words before a quoted key in its first group. The quotes are escaped in a text that is quoted itself.
	beforeKey = regexp.MustCompile(`\b(keys? )\\*"`)
	// beforeMapError matches the prefix of any error or finding of package sharded.
	beforeMapError = regexp.MustCompile(`\b(sharded(?:/[^:"]*)?: )`)
	// mapName matches that prefix at the start of a finding.
	mapName = regexp.MustCompile(`^sharded(/[^:"]*)?: `)
)

// withholdKeys returns a text up to the place where a key or value may begin.
func withholdKeys(text string) string {
	return withholdAfter(beforeMapError, withholdAfter(beforeKey, text))
}

func withholdAfter(words *regexp.Regexp, text string) string {
	found := words.FindStringSubmatchIndex(text)
	if found == nil {
		return text
	}
	return text[:found[3]] + withheld
}

// withoutKeys returns findings as the page may show them.
func withoutKeys(findings []hearsay.Finding) []hearsay.Finding {
	shown := slices.Clone(findings)
	for i, f := range findings {
		library := mapName.FindString(f.Problem)
		switch plain, isKnown := plainProblems[f.Kind]; {
		case slices.Contains(keylessKinds, f.Kind):
			shown[i].Problem = withholdAfter(beforeKey, f.Problem)
		case isKnown:
			shown[i].Problem = library + plain + " " + withheld
		case strings.HasPrefix(f.Kind, mapKindPrefix): // of a later release
			shown[i].Problem, shown[i].Remedy = library+withheld, "run: hearsay doctor"
		default:
			shown[i].Problem, shown[i].Remedy = withholdKeys(f.Problem), withholdKeys(f.Remedy)
		}
	}
	return shown
}
