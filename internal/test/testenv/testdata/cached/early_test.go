//go:build early

package cached

import "github.com/hearsay-gossip/hearsay/internal/test/testenv"

var _ = testenv.Size(1, 2)
