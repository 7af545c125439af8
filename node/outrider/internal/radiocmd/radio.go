// Package radiocmd has the commands for packet radios and radio silence. Start with [RadioCmd]
// and [SilentCmd].
package radiocmd

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/internal/transport/modem"
	"outrider/node/outrider/internal/cli"
)

// RadioCmd is "outrider radio".
func RadioCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "radio",
		Short: "Connect LoRa, packet and serial radios",
		Long: `Radio manages radios without IP: Meshtastic devices, RNodes, KISS modems and
serial data ports. Changes apply at once and last across restarts. An IP radio
needs no setup.`,
		Example: "  outrider radio add meshtastic /dev/ttyUSB0\n  outrider radio list",
	}
	add := &cobra.Command{
		Use:   "add",
		Short: "Add a radio",
		Long: `Add connects a radio at a serial device or a TCP address. The node opens it
whenever it is plugged in. Messages are encrypted, which amateur bands forbid.`,
		Example: "  outrider radio add meshtastic /dev/ttyUSB0",
	}
	for _, k := range kinds {
		add.AddCommand(addCmd(a, k))
	}
	c.AddCommand(add, listCmd(a), auditCmd(a), setCmd(a), removeCmd(a), bridgeCmd(a))
	return c
}

type kind struct {
	name                 modem.Kind
	short, long, example string
}

var kinds = []kind{
	{modem.Meshtastic, "Add a Meshtastic device", "Set its region and a private channel in the Meshtastic app first.", "/dev/ttyUSB0"},
	{modem.RNode, "Add an RNode", "All nodes need the same region, preset and frequency.", "/dev/ttyACM0 --region eu868"},
	{modem.KISS, "Add a KISS modem, such as Direwolf", "Amateur bands forbid encryption: use only a channel where it is allowed.", "127.0.0.1:8001 --air-rate 1200"},
	{modem.Serial, "Add a radio's serial data port, or a cable", "The radio must pass all bytes unchanged.", "/dev/ttyS0 --baud 9600 --key-up 300ms"},
}

func addCmd(a *cli.App, k kind) *cobra.Command {
	var f flags
	in := wire.RadioSettings{Kind: string(k.name)}
	c := &cobra.Command{
		Use:         in.Kind + " DEVICE",
		Short:       k.short,
		Long:        "DEVICE is a serial device or HOST:PORT. It need not be plugged in yet.\n" + k.long,
		Example:     "  outrider radio add " + in.Kind + " " + k.example,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			in.Device = args[0]
			if err := f.apply(&in); err != nil {
				return err
			}
			return store(cmd.Context(), a, http.MethodPost, "/v1/radios", in)
		},
	}
	c.Flags().StringVar(&in.Name, "name", "", "the radio's name (default: its kind)")
	f.add(c, k.name)
	return c
}

func setCmd(a *cli.App) *cobra.Command {
	var f flags
	c := &cobra.Command{
		Use:         "set NAME",
		Short:       "Change a radio's settings",
		Long:        "Set changes the given settings and opens the radio again. Zero or an empty\nvalue restores a default. Queued messages and the used airtime are kept.",
		Example:     "  outrider radio set meshtastic --budget 1 --classes urgent,messages",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitMissing, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := find(cmd.Context(), a, args[0])
			if err != nil {
				return err
			}
			if err := f.apply(&r.RadioSettings); err != nil {
				return err
			}
			return store(cmd.Context(), a, http.MethodPut, "/v1/radios/"+r.Name, r.RadioSettings)
		},
	}
	f.add(c, "")
	return c
}

func find(ctx context.Context, a *cli.App, name string) (wire.Radio, error) {
	list, err := cli.LookUp[wire.Radios](ctx, a, "/v1/radios")
	for _, r := range list.Radios {
		if r.Name == name {
			return r, nil
		}
	}
	if err == nil {
		err = &cli.Failure{Exit: cli.ExitMissing, Code: "not_found", Message: "there is no radio of that name", Hint: "see `outrider radio list`"}
	}
	return wire.Radio{}, err
}

// answerWithin lets a device restart, as many do when their port is opened.
const answerWithin = 15 * time.Second

// store sends the settings, and reports what the device then says.
func store(ctx context.Context, a *cli.App, method, path string, in wire.RadioSettings) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	var r wire.Radio
	_, err = c.Call(ctx, method, path, in, &r)
	for start := time.Now(); err == nil && !r.Up && len(r.Problems) == 0 && time.Since(start) < answerWithin; {
		time.Sleep(100 * time.Millisecond)
		r, err = find(ctx, a, r.Name)
	}
	if err != nil {
		return err
	}
	return answer(a, r, func() {
		a.Printf("radio %s at %s: %s\n", cli.Clean(r.Name), cli.Clean(r.Device), cli.Clean(r.State))
		showTuning(a, r)
		showProblems(a, r)
		if !r.Up {
			a.Printf("The settings are stored, and the node keeps trying.\n")
		}
		if method == http.MethodPost && r.Kind != string(modem.Meshtastic) && !r.Cable {
			a.Printf("Messages are encrypted, which amateur bands forbid. Use only a channel where that is allowed.\n")
		}
	})
}

func answer(a *cli.App, v any, show func()) error {
	if a.JSON {
		return a.Emit(v)
	}
	show()
	return nil
}

func showProblems(a *cli.App, r wire.Radio) {
	for _, p := range r.Problems {
		if p.Disclosure {
			p.Message = "DISCLOSURE: " + p.Message
		}
		a.Printf("%s: %s\n  %s\n", cli.Clean(r.Name), cli.Clean(p.Message), cli.Clean(p.Hint))
	}
}

func listCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List radios, their airtime and what waits",
		Long: `List shows each radio's state, its airtime in the last hour, and its queue:

  ready          it sends and receives
  down           the device does not answer, or cannot be used
  silent         it only receives: see "outrider silent"
  off-hours      it only receives until its hours begin
  budget-spent   what is left of its budget is kept for urgent messages`,
		Example:     "  outrider radio list",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var list wire.Radios
			return a.Do(cmd.Context(), http.MethodGet, "/v1/radios", nil, &list, func() {
				var rows [][]string
				for _, r := range list.Radios {
					rows = append(rows, []string{
						r.Name, r.State, strconv.Itoa(r.Neighbours), r.AirtimeText(), r.WaitingText(), cmp.Or(r.Hours, "always"), cmp.Or(strings.Join(r.Classes, ","), "all"), r.Device,
					})
				}
				a.TableOr("no radios; see outrider radio add --help", []string{"NAME", "STATE", "NODES", "AIRTIME", "WAITING", "HOURS", "CLASSES", "DEVICE"}, rows)
				for _, r := range list.Radios {
					showTuning(a, r)
					showProblems(a, r)
				}
			})
		},
	}
}

func removeCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:         "remove NAME",
		Short:       "Remove a radio",
		Long:        "Remove closes a radio and forgets its settings. Queued messages wait for\nanother link.",
		Example:     "  outrider radio remove meshtastic",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitMissing),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err == nil {
				_, err = c.Call(cmd.Context(), http.MethodDelete, "/v1/radios/"+url.PathEscape(args[0]), nil, nil)
			}
			if err != nil {
				return err
			}
			return answer(a, map[string]string{"removed": args[0]}, func() { a.Printf("removed radio %s\n", cli.Clean(args[0])) })
		},
	}
}
