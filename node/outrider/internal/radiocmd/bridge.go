package radiocmd

import (
	"net/http"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

const bridgesPath = "/v1/radio-bridges"

func bridgeCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "bridge",
		Short: "Join a plain Meshtastic channel to a room",
		Long: `Bridge exchanges texts between a Meshtastic channel and the room "PUBLIC
Meshtastic CHANNEL". Everybody on the channel can read them. An admin must allow
it first: see "outrider help lora".`,
		Example: "  outrider radio bridge start LongFast",
	}
	c.AddCommand(bridgeStartCmd(a), bridgeListCmd(a), bridgeStopCmd(a))
	return c
}

func bridgeStartCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:         "start CHANNEL",
		Short:       "Start a bridge in your name",
		Long:        "Start runs a bridge whenever you are logged in at this node. It posts the\nchannel's texts in your name, marked as unverified.",
		Example:     "  outrider radio bridge start LongFast",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitRefused, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			var b wire.RadioBridge
			return a.Do(cmd.Context(), http.MethodPut, bridgesPath+"/"+url.PathEscape(args[0]), nil, &b, func() {
				a.Printf("The bridge runs while you are logged in. Everybody on %s can read its room's new texts.\n", cli.Clean(b.Channel))
			})
		},
	}
}

func bridgeListCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List this node's bridges",
		Long: `List shows each bridge's state, and its texts since the node started:

  running       texts cross, as far as the radio may send
  not-allowed   no policy names this channel and node any more
  logged-out    its user must log in
  not-in-room   its user has left the security group
  no-radio      no Meshtastic radio has the channel`,
		Example:     "  outrider radio bridge list",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var list wire.RadioBridges
			return a.Do(cmd.Context(), http.MethodGet, bridgesPath, nil, &list, func() {
				var rows [][]string
				for _, b := range list.Bridges {
					rows = append(rows, []string{b.Channel, b.State, cli.ShortID(b.User), strconv.Itoa(b.Sent), strconv.Itoa(b.Received), strconv.Itoa(b.Dropped)})
				}
				a.TableOr("no bridges; see outrider radio bridge --help", []string{"CHANNEL", "STATE", "USER", "SENT", "RECEIVED", "DROPPED"}, rows)
			})
		},
	}
}

func bridgeStopCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:         "stop CHANNEL",
		Short:       "Stop a bridge",
		Long:        "Stop ends a bridge. Its room stays, and is still marked as public.",
		Example:     "  outrider radio bridge stop LongFast",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitMissing),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err == nil {
				_, err = c.Call(cmd.Context(), http.MethodDelete, bridgesPath+"/"+url.PathEscape(args[0]), nil, nil)
			}
			if err != nil {
				return err
			}
			return answer(a, map[string]string{"stopped": args[0]}, func() { a.Printf("stopped the bridge to %s\n", cli.Clean(args[0])) })
		},
	}
}
