package usercmd

import (
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/chatcmd"
	"outrider/node/outrider/internal/cli"
)

func userVerifyCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "verify USER STEP [DIGITS]", Short: "Ask a user to compare keys, or answer",
		Long: `Verify sends a step of key verification as a message. STEP is one of:

  request   ask to compare fingerprints
  respond   agree, and ask the same in return
  accept    mark the key as verified; needs the DIGITS that they read to you
  reject    say that the digits differ, and clear the mark
  later     decline for now

Compare the digits in person or by voice. A step that you receive never marks
a key as verified.`,
		Example: "  outrider user verify bravo request\n  outrider user verify bravo accept 48213 00917 55120 39044 71286 62035",
		Args:    cobra.RangeArgs(2, 8), Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			heard := strings.Join(args[2:], "")
			if (args[1] == "accept") != (heard != "") {
				return cli.UsageError("accept needs the digits that you heard, and the other steps take none")
			}
			c, err := a.Client()
			if err != nil {
				return err
			}
			list, err := c.People(cmd.Context())
			if err != nil {
				return err
			}
			p, err := cli.PickUser(list, args[0])
			if err != nil {
				return err
			}
			if heard != "" && cli.OnlyDigits(heard) != cli.OnlyDigits(p.Fingerprint) {
				return otherDigits(p)
			}
			var sent wire.Message
			return a.Do(cmd.Context(), http.MethodPost, "/v1/users/"+p.ID+"/verify", wire.VerifyStep{Step: args[1], Fingerprint: p.Fingerprint}, &sent, func() { chatcmd.ShowSent(a, sent) })
		},
	}
}
