// Package config reads settings from files, variables and flags, by a table. It has the table of a node, to which the
// agent adds its own. The package config at the top of the module is its public face, and documents the rules.
package config
