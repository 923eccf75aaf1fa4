// No build sets this tag, so vet and the linter need not compile the project. "go mod tidy" sees the imports.

//go:build suites

package serf

import (
	_ "github.com/hashicorp/serf/cmd/serf/command"
	_ "github.com/hashicorp/serf/cmd/serf/command/agent"
	_ "github.com/hashicorp/serf/serf"
)
