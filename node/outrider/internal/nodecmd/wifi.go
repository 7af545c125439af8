package nodecmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/internal/admin/hostwifi"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/hotspot"
	"outrider/node/outrider/internal/wifi"
)

const wifiRunDir = "/run/" + hostwifi.RunDir

// WiFiCmd returns "outrider wifi".
func WiFiCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "wifi",
		Short: "Link nodes by Wi-Fi, join a Wi-Fi, or fix a port's address",
		Long: `Wifi shows and changes how this machine reaches other nodes. It needs the Debian
package and NetworkManager. Run it as root. See "outrider help wifi".`,
		Example:     "  outrider wifi\n  outrider wifi links on",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitSetup),
		RunE:        func(cmd *cobra.Command, _ []string) error { return askWiFi(cmd.Context(), a, hostwifi.Request{}) },
	}
	var passwordFile string
	var open bool
	join := wifiChangeCmd(a, "join NAME", "Join an existing Wi-Fi network whenever it is in range", "join base-7", cobra.ExactArgs(1),
		func(ctx context.Context, args []string) (c wire.NodeWiFiChange, err error) {
			var password []byte
			if !open {
				password, err = a.Password(ctx, passwordFile, "Wi-Fi password")
			}
			return wire.NodeWiFiChange{Network: &args[0], Passphrase: string(password)}, err
		})
	cli.PasswordFlag(join, &passwordFile, "password-file", "the Wi-Fi password")
	join.Flags().BoolVar(&open, "open", false, "the network has no password")
	links := wifiChangeCmd(a, "links on|off", "Link to the hotspots of the network's other nodes", "links on", cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		func(_ context.Context, args []string) (wire.NodeWiFiChange, error) {
			return wire.NodeWiFiChange{Links: new(args[0] == "on")}, nil
		})
	links.ValidArgs = []string{"on", "off"}
	leave := wifiChangeCmd(a, "leave", "Leave that Wi-Fi network, and forget it", "leave", cobra.NoArgs,
		func(context.Context, []string) (wire.NodeWiFiChange, error) {
			return wire.NodeWiFiChange{Network: new("")}, nil
		})
	port := wifiChangeCmd(a, "port NAME ADDRESS|auto", "Give an Ethernet port a fixed address, or an automatic one", "port eth0 192.168.1.20/24", cobra.ExactArgs(2),
		func(_ context.Context, args []string) (wire.NodeWiFiChange, error) {
			if args[1] == "auto" {
				return wire.NodeWiFiChange{Port: args[0]}, nil
			}
			return wire.NodeWiFiChange{Port: args[0], Address: args[1]}, nil
		})
	c.AddCommand(links, join, leave, port, wifiServeCmd(a), wifiRequestCmd(a))
	return c
}

func wifiChangeCmd(a *cli.App, use, short, example string, args cobra.PositionalArgs, change func(context.Context, []string) (wire.NodeWiFiChange, error)) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Example: "  outrider wifi " + example, Args: args, Annotations: cli.Exits(cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := change(cmd.Context(), args)
			if err != nil {
				return err
			}
			return askWiFi(cmd.Context(), a, hostwifi.Request{Change: &c})
		},
	}
}

// wifiServeCmd is what outrider-wifi.service runs.
func wifiServeCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "serve", Hidden: true, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			log := slog.New(slog.NewTextHandler(a.Err, nil))
			return wifi.Serve(cmd.Context(), wifi.Options{
				NetworkManager:   hotspot.Manager{Command: "nmcli", Profiles: profilesDir},
				VolatileProfiles: "/run/NetworkManager/system-connections", HotspotSockets: "/run/wpa_supplicant",
				RunDir: wifiRunDir, File: "/var/lib/outrider-wifi/settings", Log: log,
				Ready: func() { notify(log, newNotifier(a.Env), "READY=1") },
			})
		},
	}
}

// wifiRequestCmd passes a hostwifi.Request from standard input to the service, for the package's scripts.
func wifiRequestCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "request", Hidden: true, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var r hostwifi.Request
			if json.NewDecoder(a.In).Decode(&r) != nil {
				return cli.UsageError("standard input holds no request")
			}
			return askWiFi(cmd.Context(), a, r)
		},
	}
}

func askWiFi(ctx context.Context, a *cli.App, r hostwifi.Request) error {
	status, err := wifi.Ask(ctx, wifiRunDir, r)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return &cli.Failure{Exit: cli.ExitSetup, Code: "setup", Message: "only root may ask the Wi-Fi service", Hint: "run this command as root"}
	case err != nil:
		return &cli.Failure{Exit: cli.ExitSetup, Code: "setup", Message: err.Error(), Hint: "outrider help wifi"}
	case a.JSON:
		return a.Emit(status.NodeWiFi)
	}
	showWiFi(a, status.NodeWiFi)
	return a.WriteErr
}

var linkStates = map[string]string{
	"off":       "off",
	"waiting":   "waiting for the node and its hotspot to run",
	"silent":    "paused for radio silence",
	"joined":    "paused while the radio is in the joined Wi-Fi network",
	"searching": "no other node is linked",
	"linked":    "linked",
}

func showWiFi(a *cli.App, s wire.NodeWiFi) {
	a.Printf("links    %s\n", cmp.Or(linkStates[s.Links], cli.Clean(s.Links)))
	if s.Parent != "" {
		a.Printf("         on the hotspot %s, at %d dBm\n", cli.Clean(s.Parent), s.Signal)
	}
	if s.Children > 0 {
		a.Printf("         nodes on this node's hotspot: %d\n", s.Children)
	}
	if s.Mesh != "" {
		a.Printf("         802.11s mesh on %s\n", cli.Clean(s.Mesh))
	}
	if s.Network != "" {
		a.Printf("network  %s: %s\n", cli.Clean(s.Network), cmp.Or(s.Joined, "not connected"))
	}
	for _, p := range s.Ports {
		a.Printf("port     %s: %s (%s)\n", cli.Clean(p.Name), cmp.Or(strings.Join(p.Addresses, ", "), "not connected"), cmp.Or(p.Fixed, "automatic"))
	}
	if s.UndoInS > 0 {
		a.Printf("a change from the web app is on trial, and is undone in %d s unless it is kept\n", s.UndoInS)
	}
	for _, problem := range s.Problems {
		a.Printf("problem: %s\n", cli.Clean(problem))
	}
}
