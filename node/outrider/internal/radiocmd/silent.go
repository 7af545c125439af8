package radiocmd

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/internal/transport/silence"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
)

// SilentCmd is "outrider silent".
func SilentCmd(a *cli.App) *cobra.Command {
	var r silenceRequest
	var length string
	c := &cobra.Command{
		Use:   "silent [LINK...]",
		Short: "Keep radio silence on some links or all",
		Long: `Silent stops the node from transmitting on the named radios and network
interfaces, or on all. It still hears broadcasts. Messages wait, even alerts,
and go out by precedence afterwards. Without flags it shows what is silent.

Phones cannot reach the node over a silent interface: keep theirs with --except.
Silence lasts across restarts, and time while the node is off does not count.
The kernel and other programs can still transmit: see "outrider help silence".`,
		Example:     "  outrider silent --for 6h --except wlan0\n  outrider silent meshtastic eth1 --for 30m\n  outrider silent --end",
		Args:        cobra.ArbitraryArgs,
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, links []string) error {
			r.Links = links
			switch begin := cmd.Flags().Changed("for"); {
			case r.WiFiOff && !begin:
				return cli.UsageError("--wifi-off needs --for")
			case r.end && (begin || len(r.Except) > 0):
				return cli.UsageError("--end takes neither --for nor --except")
			case begin:
				d, err := cli.ParseSpan(length, time.Second, silence.Longest)
				if err != nil {
					return cli.UsageError("--for: %v", err)
				}
				r.ForS = int64(d / time.Second)
			case !r.end && len(links)+len(r.Except) > 0:
				return cli.UsageError("say how long with --for, such as --for 6h")
			}
			return r.run(cmd.Context(), a)
		},
	}
	c.Flags().StringVar(&length, "for", "", "how long, up to 30d")
	c.Flags().StringSliceVar(&r.Except, "except", nil, "`links` that may still transmit")
	c.Flags().BoolVar(&r.WiFiOff, "wifi-off", false, "also switch all Wi-Fi off, which stops the hotspot's beacons")
	c.Flags().BoolVar(&r.end, "end", false, "end the silence now, on the named links or all")
	return c
}

type silenceRequest struct {
	wire.Silence
	end bool
}

func (r silenceRequest) run(ctx context.Context, a *cli.App) error {
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	var out wire.Silences
	show := func() { r.show(a, out) }
	switch {
	case !cli.Running(ctx, dir):
		if out, err = r.onStoppedNode(dir); err != nil {
			return err
		}
		return answer(a, out, show)
	case r.end:
		return a.Do(ctx, http.MethodPost, "/v1/silence/end", wire.SilenceEnd{Links: r.Links}, &out, show)
	case r.ForS > 0:
		return a.Do(ctx, http.MethodPost, "/v1/silence", r.Silence, &out, show)
	}
	return a.Do(ctx, http.MethodGet, "/v1/silence", nil, &out, show)
}

// onStoppedNode lets a node start in silence.
func (r silenceRequest) onStoppedNode(dir string) (out wire.Silences, err error) {
	var refused error
	err = provision.WithHome(dir, func(h *home.Home) error {
		s := silence.Open(silence.For(h, slog.New(slog.DiscardHandler)))
		if r.end {
			refused = s.End(r.Links)
		} else if r.ForS > 0 {
			refused = s.Begin(r.Silence)
		}
		out = s.Status()
		if len(out.Silences) > 0 {
			out.Warnings = append(out.Warnings, "The node is stopped. The time runs, and devices are told, once it starts.")
		}
		return nil
	})
	if e, ok := errors.AsType[*wire.Error](refused); ok {
		return out, cli.Refusal(e)
	}
	return out, errors.Join(err, refused)
}

func (r silenceRequest) show(a *cli.App, s wire.Silences) {
	if len(s.Silences) == 0 {
		a.Printf("no link is silent\n")
	}
	for _, one := range s.Silences {
		a.Printf("silent on %s\n", cli.SilenceText(one))
	}
	cut := slices.DeleteFunc(slices.Compact(silence.Interfaces()), func(name string) bool { return !r.Covers(name) })
	if r.ForS > 0 && len(cut) > 0 {
		a.Printf("Phones cannot reach this node over %s. The kernel can still transmit there: see outrider help silence.\n", cli.Clean(strings.Join(cut, ", ")))
	}
	for _, w := range s.Warnings {
		a.Printf("warning: %s\n", cli.Clean(w))
	}
}
