package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// commandSynonyms maps words that users know from other tools to the commands that they may mean.
var commandSynonyms = map[string][]string{
	"delete":      {"remove", "unset", "forget"},
	"del":         {"remove", "unset"},
	"rm":          {"remove", "unset", "forget"},
	"remove":      {"unset", "forget", "retire"},
	"unset":       {"remove"},
	"put":         {"set"},
	"ls":          {"list", "members"},
	"incr":        {"add"},
	"drain":       {"health unhealthy", "leave"},
	"stop":        {"leave"},
	"start":       {"agent"},
	"nodes":       {"members"},
	"info":        {"status"},
	"query":       {"call"},
	"force-leave": {"forget"},
}

// flagSynonyms does the same for flags.
var flagSynonyms = map[string][]string{
	"ttl":     {"for", "validity"},
	"seed":    {"join"},
	"seeds":   {"join", "seed"},
	"join":    {"seed"},
	"bind":    {"listen"},
	"node":    {"id", "member"},
	"node-id": {"id"},
	"encrypt": {"key"},
	"format":  {"json"},

	"config-file": {"config"},
	"config-dir":  {"config"},
}

// suggestCommands returns the subcommands that an unknown name may mean: synonyms, or else similar spellings.
func suggestCommands(c *cobra.Command, unknown string) (names []string) {
	for _, synonym := range commandSynonyms[unknown] {
		name, _, _ := strings.Cut(synonym, " ")
		if slices.ContainsFunc(c.Commands(), func(sub *cobra.Command) bool { return sub.Name() == name }) {
			names = append(names, synonym)
		}
	}
	if names == nil {
		return c.SuggestionsFor(unknown)
	}
	return names
}

// suggestFlags returns the flags that an unknown name may mean: synonyms, or else similar spellings.
func suggestFlags(c *cobra.Command, unknown string) (names []string) {
	for _, synonym := range flagSynonyms[unknown] {
		if c.Flags().Lookup(synonym) != nil {
			names = append(names, "-"+synonym)
		}
	}
	if names == nil {
		return similarFlags(c, unknown)
	}
	return names
}
