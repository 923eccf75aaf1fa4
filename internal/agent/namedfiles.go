package agent

import (
	"crypto/sha256"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/agent/messages"
	"github.com/hearsay-gossip/hearsay/internal/config"
	"github.com/hearsay-gossip/hearsay/internal/system/crl"
	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
)

// A file can change while the setting with its name stays the same. This file describes the contents of such files in the form
// of settings, so that a reload compares both in the same way. It does not ask the node, which may have noticed a change by itself.

const schemaKey = "agent.schema"

// nodeFileSettings are the settings, without their sections, whose files a running node reads again.
var nodeFileSettings = []string{"seeds_file", "key_file", "cert_file", "ca_file", "crl_file"}

// nodeFileContents returns the settings of those files, each with a hash of the content in place of the name.
func nodeFileContents(values []config.Value) (contents []config.Value) {
	for _, v := range values {
		name, err := strconv.Unquote(v.Text) // it fails for the description of a default
		if err == nil && slices.Contains(nodeFileSettings, v.Key[strings.LastIndex(v.Key, ".")+1:]) {
			v.Text = hashOfFile(name)
			contents = append(contents, v)
		}
	}
	return contents
}

// hashOfFile returns "" for a pipe, which can be read only once.
func hashOfFile(name string) string {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	content, _ := smallfile.Read(name, crl.MaxFileBytes) // no other kind is larger; the node reports errors
	hash := sha256.Sum256(content)
	return string(hash[:])
}

// withSchemaContent returns the values of settings, in which that of the schema also stands for its files.
func withSchemaContent(values []config.Value) []config.Value {
	values = slices.Clone(values)
	for i, v := range values {
		if dir, err := strconv.Unquote(v.Text); err == nil && v.Key == schemaKey {
			values[i].Text += messages.Hash(dir)
		}
	}
	return values
}
