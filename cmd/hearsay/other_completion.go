package main

import (
	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
)

func completionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "completion bash|zsh|fish",
		Short: "Print a shell completion script",
		Long:  "Prints a script that enables tab completion of hearsay's commands and flags.",
		Example: `  source <(hearsay completion bash)
  hearsay completion zsh > "${fpath[1]}/_hearsay"
  hearsay completion fish > ~/.config/fish/completions/hearsay.fish`,
		ValidArgs: []string{"bash", "zsh", "fish"},
		RunE: func(c *cobra.Command, operands []string) error {
			root, out := c.Root(), c.OutOrStdout()
			switch operands[0] {
			case "bash":
				return root.GenBashCompletionV2(out, true)
			case "zsh":
				return root.GenZshCompletion(out)
			case "fish":
				return root.GenFishCompletion(out, true)
			}
			return cli.Usagef("unknown shell %q: give bash, zsh or fish", operands[0])
		},
	}
}
