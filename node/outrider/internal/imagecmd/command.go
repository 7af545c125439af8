// Package imagecmd implements "outrider setup image", which turns a stock Raspberry Pi OS or Debian
// disk image into a node's image without a network. Start with [ImageCmd].
//
// The work is done by two embedded scripts: mount.sh runs on the host, and install.sh inside
// the image, so that the image's own apt resolves the packages.
package imagecmd

import (
	"strings"

	"github.com/spf13/cobra"

	"outrider/mesh/lazyregexp"
	"outrider/node/outrider/internal/cli"
)

const maxGrowMiB = 1 << 20

var (
	countryForm = lazyregexp.New(`^([A-Za-z]{2})?$`)
	packageForm = lazyregexp.New(`^[a-z0-9][a-z0-9+.-]*[a-z0-9+]$`) // to apt, a final - means removal
)

// ImageCmd returns "outrider setup image".
func ImageCmd(a *cli.App) *cobra.Command {
	var r recipe
	c := &cobra.Command{
		Use:   "image STOCK OUTPUT",
		Short: "Make an SD card image for new nodes, offline",
		Long: `Image copies a stock Raspberry Pi OS or Debian disk image, raw or .xz, and
installs Outrider in the copy. Every card written from it makes its own keys,
and starts in setup mode with its hotspot on.

It uses no network. Outrider's package, and the packages that the stock image
lacks, come from the folders given with --packages. Run it as root.
See "outrider help images".`,
		Example:     "  outrider setup image stock.img.xz node.img --packages release --country DE",
		Args:        cobra.ExactArgs(2),
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitConflict, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.stock = args[0]
			r.output = args[1]
			if err := r.checkFlags(); err != nil {
				return err
			}
			made, err := r.build(cmd.Context(), func(step string) {
				if !a.JSON {
					a.Printf("%s\n", cli.Clean(step))
				}
			})
			if err != nil {
				return err
			}
			if a.JSON {
				return a.Emit(made)
			}
			a.Printf("installed: %s\n", cli.Clean(strings.Join(made.Installed, ", ")))
			for _, warning := range made.Warnings {
				a.Printf("warning: %s\n", cli.Clean(warning))
			}
			a.Printf("%s is ready: write it to each node's card\n", cli.Clean(made.Image))
			return a.WriteErr
		},
	}
	c.Flags().StringArrayVar(&r.folders, "packages", nil, "a `folder` of .deb files; repeatable")
	c.Flags().StringSliceVar(&r.extra, "install", nil, "also install this `package` from the folders; repeatable")
	c.Flags().StringVar(&r.country, "country", "", "the two-letter `code` of the country whose Wi-Fi rules apply")
	c.Flags().UintVar(&r.growMiB, "grow", 0, "enlarge the root file system by so many `MiB`")
	return c
}

func (r recipe) checkFlags() error {
	switch {
	case len(r.folders) == 0:
		return cli.UsageError("give --packages with the folder that holds Outrider's .deb file")
	case !countryForm().MatchString(r.country):
		return cli.UsageError("--country takes two letters, such as DE or US")
	case r.growMiB > maxGrowMiB:
		return cli.UsageError("--grow takes at most %d MiB", maxGrowMiB)
	}
	for _, name := range r.extra {
		if !packageForm().MatchString(name) {
			return cli.UsageError("--install takes a package's name, such as gpsd, not %q", cli.Shorten(name))
		}
	}
	return nil
}
