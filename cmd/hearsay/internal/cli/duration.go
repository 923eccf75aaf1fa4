package cli

import (
	"time"

	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

// durationValue is a flag that accepts a duration as the configuration does.
type durationValue time.Duration

// DurationVar defines a flag for a duration.
func DurationVar(flags *pflag.FlagSet, d *time.Duration, name string, value time.Duration, usage string) {
	*d = value
	flags.Var((*durationValue)(d), name, usage)
	if value == 0 {
		flags.Lookup(name).DefValue = "0" // the help omits this default, but would print "0s"
	}
}

// Set implements pflag.Value.
func (d *durationValue) Set(text string) error {
	parsed, err := notation.Duration(text)
	*d = durationValue(parsed)
	return err
}

// String implements pflag.Value.
func (d *durationValue) String() string { return time.Duration(*d).String() }

// Type implements pflag.Value.
func (*durationValue) Type() string { return "duration" }
