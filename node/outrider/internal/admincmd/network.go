package admincmd

import (
	"os"

	"github.com/spf13/cobra"

	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
)

func NetworkCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "network",
		Short:   "Create or harden a network",
		Long:    "Network creates a new network with this node as its first member, or turns on\nthe stricter rules for credentials.",
		Example: "  outrider network create eagle",
	}
	c.AddCommand(networkCreateCmd(a), networkHardenCmd(a))
	return c
}

func networkCreateCmd(a *cli.App) *cobra.Command {
	var preset, passwordFile, sheetFile string
	c := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a network and become its admin",
		Long: `Create generates a network's root key and an admin key, which stays on this
node, encrypted with the password you choose. The preset limits message
lifetime: standard 30 days, lean 6, opsec 3.

It then shows the network's recovery phrase on the terminal, or writes it to
--sheet. The root key stays on this node until you confirm the phrase; see
"outrider admin sheet".`,
		Example:     "  outrider network create eagle\n  outrider network create eagle --preset lean --password-file admin.pw",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			if preset != "standard" && preset != "lean" && preset != "opsec" {
				return cli.UsageError("--preset %q: use standard, lean or opsec", cli.Shorten(preset))
			}
			dir, err := a.Dir()
			if err != nil {
				return err
			}
			if err := provision.Node.CanCreate(dir); err != nil {
				return err
			}
			password, err := a.NewPassword(cmd.Context(), passwordFile, "New admin password")
			if err != nil {
				return err
			}
			var sheet *os.File
			if sheetFile != "" {
				if sheet, err = newSheetFile(sheetFile); err != nil {
					return err
				}
			}
			info, err := provision.Node.CreateNetwork(cmd.Context(), dir, args[0], preset, password)
			if err != nil {
				if sheet != nil {
					_, _ = sheet.Close(), os.Remove(sheetFile) // it is empty
				}
				return err
			}
			if !a.JSON {
				a.Printf("network %s (%s), preset %s\n", cli.Clean(info.Name), cli.Clean(cli.ShortID(info.Network)), cli.Clean(info.Preset))
				a.Printf("fingerprint: %s\n", cli.Clean(info.Fingerprint))
			}
			if err := sheetOfNewNetwork(cmd.Context(), a, dir, password, sheet); err != nil {
				return err
			}
			if a.JSON {
				return a.Emit(info)
			}
			a.Next("outrider user add NAME --here for yourself, then %s", cli.StartCommand(dir))
			return a.WriteErr
		},
	}
	c.Flags().StringVar(&preset, "preset", "standard", "standard, lean or opsec")
	c.Flags().StringVar(&sheetFile, "sheet", "", "write the recovery sheet to this new file, and erase the root key from the node")
	cli.PasswordFlag(c, &passwordFile, "password-file", "the new admin password")
	return c
}
