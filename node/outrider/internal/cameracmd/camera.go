// Package cameracmd implements "outrider camera" ([CameraCmd]), which manages the IP cameras
// and drones that send video to the node.
package cameracmd

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

// CameraCmd returns "outrider camera" with its subcommands add, list and remove.
func CameraCmd(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "camera",
		Short: "Receive video from cameras and drones",
		Long: `Cameras send video by WHIP or RTSP. Users watch it in the web app or in ATAK,
and programs by WHEP or RTSP. It is not end-to-end encrypted: the node can see
it. See "outrider help cameras".`,
		Example: "  outrider camera add gate\n  outrider camera list",
	}
	cmd.AddCommand(&cobra.Command{
		Use:         "add NAME",
		Short:       "Add a camera, and print its addresses and tokens",
		Long:        "Add prints one token for sending and one for watching. The node stores neither.",
		Example:     "  outrider camera add gate",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			var made wire.CameraTokens
			return a.Do(cmd.Context(), http.MethodPost, "/v1/cameras", wire.NewCamera{Name: args[0]}, &made, func() {
				a.Printf("send (WHIP)   %s\n  token       %s\nwatch (WHEP)  %s\n  token       %s\n\n", cli.Clean(made.WHIP), cli.Clean(made.SendToken), cli.Clean(made.WHEP), cli.Clean(made.WatchToken))
				a.Printf("Prefix each path with an address from \"outrider web\". The tokens are shown only\nonce. The video is not end-to-end encrypted: this node can see it.\n")
				if made.RTSPPort != 0 {
					a.Printf("\nRTSP, not encrypted: rtsp://camera:TOKEN@NODE:%d/%s\n", made.RTSPPort, cli.Clean(made.Name))
				}
			})
		},
	}, &cobra.Command{
		Use:         "list",
		Short:       "List the cameras of the node",
		Long:        "List shows which cameras are sending, and their number of viewers.",
		Example:     "  outrider camera list",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Cameras
			return a.Do(cmd.Context(), http.MethodGet, "/v1/cameras", nil, &out, func() { a.Printf("%s", camerasText(out)) })
		},
	}, a.WithDryRun(dryCamera, &cobra.Command{
		Use:         "remove NAME",
		Short:       "Remove a camera",
		Long:        "Remove revokes the camera's tokens and closes its connections.",
		Example:     "  outrider camera remove gate",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitMissing, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Do(cmd.Context(), http.MethodDelete, "/v1/cameras/"+url.PathEscape(args[0]), nil, nil, func() { a.Printf("removed %s\n", cli.Clean(args[0])) })
		},
	}))
	return cmd
}

func camerasText(list wire.Cameras) (text string) {
	if !list.Enabled {
		return "cameras are off; to turn them on: outrider config set calls.cameras true\n"
	}
	if len(list.Cameras) == 0 {
		return "no cameras\n"
	}
	for _, c := range list.Cameras {
		state := "not sending"
		if c.Live && c.Video == "" {
			state = fmt.Sprintf("sends sound, %d watching", c.Viewers)
		} else if c.Live {
			state = fmt.Sprintf("sends %s at %d kb/s, %d watching", cli.Clean(c.Video), c.RateBps/1000, c.Viewers)
		}
		text += fmt.Sprintf("%s: %s; not end-to-end encrypted\n", cli.Clean(c.Name), state)
	}
	return text
}

// dryCamera lists, for --dry-run, the camera that "camera remove" would remove.
func dryCamera(ctx context.Context, a *cli.App, args []string) (items []string, err error) {
	all, err := cli.LookUp[wire.Cameras](ctx, a, "/v1/cameras")
	for _, c := range all.Cameras {
		if c.Name == args[0] {
			items = append(items, "the camera "+c.Name+", with its tokens")
		}
	}
	return items, err
}
