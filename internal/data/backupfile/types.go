package backupfile

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/data/layout"
)

// Fits returns the check of each value for an import into a map with a name, whose message has a name and some field types. One of
// the two names must be that of the export, so a message can be renamed, and a map copied.
func (m Map) Fits(mapName, typeName string, types *layout.Message) (check func(encoded []byte) error, _ error) {
	if m.Name != mapName && m.Type != typeName {
		return nil, fmt.Errorf("the export has values of type %.200q, and the map of type %q: import it into a map of its type or its name",
			m.Type, typeName)
	}
	exported := layout.Parse(string(m.Schema), m.Type)
	return func(encoded []byte) error {
		if conflict, ok := types.CheckValue(exported, encoded); !ok {
			return fmt.Errorf("the export has another type than the map, with field %v", conflict)
		}
		return nil
	}, nil
}
