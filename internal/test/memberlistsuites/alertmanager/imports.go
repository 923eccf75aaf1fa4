// No build sets this tag, so vet and the linter need not compile the project. "go mod tidy" sees the imports.

//go:build suites

package alertmanager

import (
	_ "github.com/prometheus/alertmanager/cluster"
)
