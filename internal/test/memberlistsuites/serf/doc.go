// Package serf imports the packages of serf that use memberlist. "make memberlist-suites"
// runs their tests, in the versions of this module.
package serf

import (
	_ "github.com/hashicorp/serf/cmd/serf/command"
	_ "github.com/hashicorp/serf/cmd/serf/command/agent"
	_ "github.com/hashicorp/serf/serf"
)
