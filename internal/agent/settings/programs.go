package settings

import "time"

// DefaultProgramGrace is the default time between SIGTERM and SIGKILL.
const DefaultProgramGrace = 5 * time.Second

// Programs has the settings for the programs of all handlers and checks.
type Programs struct{ Grace time.Duration }
