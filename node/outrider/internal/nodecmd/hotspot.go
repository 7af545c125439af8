package nodecmd

import (
	"errors"
	"io/fs"

	"github.com/spf13/cobra"

	"outrider/node/home"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/outrider/internal/hotspot"
	"outrider/node/outrider/internal/provision"
)

const profilesDir = "/etc/NetworkManager/system-connections"

func HotspotCmd(a *cli.App) *cobra.Command {
	m := hotspot.Manager{Command: "nmcli"}
	var want hotspot.Hotspot
	var passwordFile string
	c := &cobra.Command{
		Use:   "hotspot on|off|status",
		Short: "Turn the Wi-Fi hotspot for phones on or off",
		Long: `Hotspot has NetworkManager run a WPA2 access point, now and at every boot, and
prints its name, password and QR code. With status it shows them again.
Name, password and address are generated once, and kept while it is off. Run it
as root.

It uses a Wi-Fi interface that is not connected, so it does not cut a mesh link.`,
		Example:     "  outrider hotspot on\n  outrider hotspot on --ssid truck-7 --interface wlan1\n  outrider hotspot off",
		Args:        cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		ValidArgs:   []string{"on", "off", "status"},
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			ctx, on := cmd.Context(), args[0] == "on"
			if !on && (want != hotspot.Hotspot{} || passwordFile != "") {
				return cli.UsageError("--ssid, --address, --interface and --password-file need the argument on")
			}
			if passwordFile != "" {
				password, err := a.Password(ctx, passwordFile, "Wi-Fi password")
				if err != nil {
					return err
				}
				want.Password = string(password)
			}
			var h hotspot.Hotspot
			switch {
			case on:
				h, err = m.On(ctx, want)
			case args[0] == "off":
				h, err = m.Off(ctx)
			default:
				h, err = m.Status(ctx)
			}
			if err == nil && args[0] != "status" {
				err = recordHotspot(a, h)
			}
			return showHotspot(a, h, err)
		},
	}
	c.Flags().StringVar(&want.SSID, "ssid", "", "the Wi-Fi network's name")
	c.Flags().StringVar(&want.Address, "address", "", "the node's IPv4 address on the hotspot; give each node its own")
	c.Flags().StringVar(&want.Interface, "interface", "", "the Wi-Fi interface, even if it is in use")
	c.Flags().StringVar(&m.Profiles, "profiles", profilesDir, "where NetworkManager keeps its profiles")
	cli.PasswordFlag(c, &passwordFile, "password-file", "the Wi-Fi password")
	return c
}

// recordHotspot lets the node put the hotspot on its printed card.
func recordHotspot(a *cli.App, h hotspot.Hotspot) error {
	var wifi home.WiFi
	if h.On {
		wifi = home.WiFi{SSID: h.SSID, Password: h.Password, Address: h.Address}
	}
	dir, err := a.Dir()
	if err == nil {
		err = datadir.AsOwner(dir)
	}
	if err != nil {
		return err
	}
	return home.SaveWiFi(dir, wifi)
}

func showHotspot(a *cli.App, h hotspot.Hotspot, err error) error {
	switch {
	case errors.Is(err, hotspot.ErrInvalid), errors.Is(err, hotspot.ErrAddress):
		return cli.UsageError("%v", err)
	case errors.Is(err, fs.ErrPermission):
		return &cli.Failure{Exit: cli.ExitSetup, Code: "setup", Message: err.Error(), Hint: "run this command as root"}
	case err != nil:
		return provision.Explain(err)
	case a.JSON:
		return a.Emit(h)
	case !h.On:
		a.Printf("the hotspot is off\n")
	default:
		a.Printf("Wi-Fi     %s\npassword  %s\naddress   %s on %s\n", cli.Clean(h.SSID), cli.Clean(h.Password), cli.Clean(h.Address), cli.Clean(h.Interface))
		showTextQR(a, h.QRText())
	}
	return a.WriteErr
}
