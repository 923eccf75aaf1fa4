package system

import (
	"encoding/json"

	"github.com/hearsay-gossip/hearsay"
)

// Rename gives another ID to the system that Publish has published. The others see one system leave and one join.
func Rename(node *hearsay.Node, id string) error {
	var s System
	if err := json.Unmarshal([]byte(node.Metadata().Own().Labels[Label]), &s); err != nil {
		return err
	}
	s.ID = id
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return node.Metadata().SetLabelsEntry(Label, string(text))
}
