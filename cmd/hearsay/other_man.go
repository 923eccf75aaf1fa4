package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
)

func manCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "man DIRECTORY",
		Short:   "Write man pages to a directory",
		Long:    "Writes a man page for each command, generated from its help, to an existing directory.",
		Example: "  hearsay man /usr/local/share/man/man1",
		RunE:    func(c *cobra.Command, operands []string) error { return writeManual(c.Root(), operands[0]) },
	}
}

// writeManual writes the page of a command and those of its subcommands.
func writeManual(c *cobra.Command, folder string) error {
	if err := os.WriteFile(filepath.Join(folder, pageName(c)+".1"), manualPage(c), 0o666); err != nil {
		return err
	}
	for _, subcommand := range c.Commands() {
		if subcommand.IsAvailableCommand() {
			if err := writeManual(subcommand, folder); err != nil {
				return err
			}
		}
	}
	return nil
}

// pageName returns the name of a command's page, such as hearsay-state-get.
func pageName(c *cobra.Command) string { return strings.ReplaceAll(c.CommandPath(), " ", "-") }

// roffEscaper escapes text for a manual page. A dot or quote at the start of a line
// would begin a request.
var roffEscaper = strings.NewReplacer(`\`, `\e`, "-", `\-`, "\n.", "\n\\&.", "\n'", "\n\\&'")

// manualWidth is the width of a description of flags in characters.
const manualWidth = 100

// manualPage returns one manual page. The lines of the help stay as they are.
func manualPage(c *cobra.Command) []byte {
	page := fmt.Appendf(nil, ".TH %s 1\n.SH NAME\n%s\n.SH SYNOPSIS\n%s\n", strings.ToUpper(pageName(c)),
		roffEscaper.Replace(pageName(c)+" - "+c.Short), roffEscaper.Replace(c.UseLine()))
	section := func(title, text string) {
		if text != "" {
			page = fmt.Appendf(page, ".SH %s\n.nf\n%s\n.fi\n", title, roffEscaper.Replace(text))
		}
	}
	section("DESCRIPTION", c.Long)
	section("OPTIONS", strings.TrimSuffix(c.LocalFlags().FlagUsagesWrapped(manualWidth), "\n"))
	section("EXAMPLES", c.Example)
	var commands strings.Builder
	for _, subcommand := range c.Commands() {
		if subcommand.IsAvailableCommand() {
			fmt.Fprintf(&commands, "%s(1)  %s\n", pageName(subcommand), subcommand.Short)
		}
	}
	section("COMMANDS", strings.TrimSuffix(commands.String(), "\n"))
	return page
}
