// Package settings has the values of the section agent of a configuration. Package config reads and checks them, and
// the parts of the agent use them. Every program that imports config links this package, so it has no logic.
package settings
