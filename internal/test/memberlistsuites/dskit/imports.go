// No build sets this tag, so vet and the linter need not compile the project. "go mod tidy" sees the imports.

//go:build suites

package dskit

import (
	_ "github.com/grafana/dskit/kv/memberlist"
)
