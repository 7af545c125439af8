package chatcmd

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/mesh/lazyregexp"
	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/node/position"
)

func LocationCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "location",
		Short: "Share a position",
		Long: `Location shares a position, once or for a set time, and shows where this node
is. The node reads its position from the GPS receiver in the setting
position.source.`,
		Example: "  outrider location share bravo 48.13743 11.57549\n  outrider location share bravo --live 30m\n  outrider location here",
	}
	c.AddCommand(locationHereCmd(a), locationShareCmd(a), locationLiveCmd(a), locationStopCmd(a), pictureCmd(a))
	return c
}

// shareFlags are those of location share.
type shareFlags struct {
	send        sendFlags
	accuracy    float64
	note        string
	here        bool
	live, every string
}

func locationShareCmd(a *cli.App) *cobra.Command {
	var f shareFlags
	c := &cobra.Command{
		Use:   "share TO [PLACE]",
		Short: "Send a position to a user",
		Long: `Share sends a WGS 84 position: an MGRS reference, or degrees with optional
minutes and seconds. Put N, S, E or W before or after the numbers, or a minus
for south and west. It prints the position as MGRS, with the distance from this
node if known.

--here sends this node's position. --live keeps sending updates for the given
time, or until "outrider location stop"; after a restart it resumes when you log
in. A typed position with --live is sent once and stays current for that time.`,
		Example: "  outrider location share bravo 48.13743 11.57549 --accuracy 5 --note \"rally point\"\n  outrider location share bravo 32U PU 91611 34783\n" +
			"  outrider location share bravo N 48 08.246 E 011 34.529\n  outrider location share bravo -33.85678 151.21530\n" +
			"  outrider location share bravo --here\n  outrider location share bravo --live 30m --every 1m\n  outrider location share bravo 48.13743 11.57549 --live 8h",
		Args:        cobra.RangeArgs(1, 20),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			return shareLocation(cmd.Context(), a, args, f)
		},
	}
	f.send.add(c)
	c.Flags().Float64Var(&f.accuracy, "accuracy", 0, "radius of uncertainty in metres")
	c.Flags().StringVar(&f.note, "note", "", "a short note")
	c.Flags().BoolVar(&f.here, "here", false, "send this node's position")
	c.Flags().StringVar(&f.live, "live", "", "share for this time, 10s to 24h: where this node is, or the position given")
	c.Flags().StringVar(&f.every, "every", "", "with --live: how often, 10s to 1h (default 1m)")
	return c
}

func shareLocation(ctx context.Context, a *cli.App, args []string, f shareFlags) error {
	own := f.here || f.live != "" && len(args) == 1
	switch {
	case own && len(args) != 1:
		return cli.UsageError("--here sends this node's position: give only the recipient")
	case f.here && f.live != "":
		return cli.UsageError("--live without a position sends where this node is: leave out --here")
	case !own && len(args) == 1:
		return cli.UsageError("give a recipient, and latitude and longitude or an MGRS reference; or use --here")
	case own && f.accuracy != 0:
		return cli.UsageError("--accuracy needs a typed position")
	case f.every != "" && f.live == "":
		return cli.UsageError("--every needs --live")
	case f.live != "":
		return shareLive(ctx, a, args, f)
	}
	precedence, ttl, err := f.send.parse()
	if err != nil {
		return err
	}
	in := wire.NewLocation{Draft: draftTo(args[0], precedence, ttl), Here: own, Note: f.note}
	if !own {
		p, err := givenPlace(a, args, f.accuracy)
		if err != nil {
			return err
		}
		in.Lat, in.Lon, in.AccuracyM = p.Lat, p.Lon, p.AccuracyM
	}
	if err := postTo(ctx, a, "/v1/locations", f.send, &in.Draft, &in); err != nil || own || a.JSON {
		return err
	}
	readBack(ctx, a, *in.Lat, *in.Lon)
	return a.WriteErr
}

// southOrWest is a number that would be taken for a flag.
var southOrWest = lazyregexp.New(`^-[0-9][0-9.,°]*$`)

// PlainMinus writes the minus of positions as the sign that begins no flag.
func PlainMinus(args []string) []string {
	at := slices.Index(args, "location")
	if at < 0 || at+1 >= len(args) || args[at+1] != "share" {
		return args
	}
	args = slices.Clone(args)
	for i := at + 3; i < len(args); i++ {
		if before := args[i-1]; southOrWest().MatchString(args[i]) && !strings.HasPrefix(before, "--") {
			args[i] = "\u2212" + args[i][1:]
		}
	}
	return args
}

// givenPlace reads a position given by hand: degrees, or a grid reference, which names
// a square and so has an accuracy of its own.
func givenPlace(a *cli.App, args []string, accuracy float64) (out wire.Place, err error) {
	text := strings.Join(args[1:], " ")
	p, err := position.Parse(text, language(a) == "de")
	if u, ok := errors.AsType[position.Unclear](err); ok {
		return out, cli.UsageError("%q: %s", cli.Shorten(text), strings.TrimPrefix(u.Error(), "position: "))
	}
	if math.IsNaN(accuracy) || accuracy < 0 || accuracy > 1e6 {
		return out, cli.UsageError("--accuracy is in metres, 0 to 1000000")
	}
	if p.Ost && !a.JSON {
		a.Printf("O is read as Ost, which is east: %s\n", p)
	}
	return wire.Place{Lat: &p.Lat, Lon: &p.Lon, AccuracyM: math.Ceil(max(accuracy, p.Size*math.Sqrt2/2))}, nil
}

// shareText is what a share sends, in words.
func shareText(l wire.Share) string {
	every := time.Duration(l.EveryS) * time.Second
	switch l.Source {
	case "entered":
		return "the typed position"
	case "device":
		return fmt.Sprintf("your device's position every %v", every)
	}
	return fmt.Sprintf("this node's position every %v", every)
}

const livePath = "/v1/locations/live"

func shareLive(ctx context.Context, a *cli.App, args []string, f shareFlags) error {
	if f.send.precedence != "" || f.send.ttl != "" || f.send.once != "" || f.note != "" {
		return cli.UsageError("--live takes no --precedence, --ttl, --once or --note")
	}
	span, err := cli.ParseDuration(f.live)
	if err != nil || span < 10*time.Second || span > 24*time.Hour {
		return cli.UsageError("--live %q: expected a duration from 10s to 24h", cli.Shorten(f.live))
	}
	in := wire.NewShare{ForS: int64(span / time.Second)}
	in.To, in.In = cli.Recipient(args[0])
	if len(args) > 1 {
		if in.Place, err = givenPlace(a, args, f.accuracy); err != nil {
			return err
		}
		in.Source = "entered"
	}
	if f.every != "" {
		every, err := cli.ParseDuration(f.every)
		if err != nil || every < 10*time.Second || every > time.Hour {
			return cli.UsageError("--every %q: expected a duration from 10s to 1h", cli.Shorten(f.every))
		}
		s := int64(every / time.Second)
		in.EveryS = &s
	}
	var l wire.Share
	return a.Do(ctx, http.MethodPost, livePath, in, &l, func() {
		a.Printf("%s gets %s until %s\n", cli.Clean(l.To.Label()), shareText(l), cli.When(l.Until.Time))
		if in.Lat != nil {
			readBack(ctx, a, *in.Lat, *in.Lon)
		}
	})
}

func locationLiveCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:         "live",
		Short:       "List who gets your position now",
		Long:        "Live lists your active live shares.",
		Example:     "  outrider location live",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Shares
			return a.Do(cmd.Context(), http.MethodGet, livePath, nil, &out, func() {
				rows := [][]string{}
				for _, l := range out.Shares {
					rows = append(rows, []string{l.To.Label(), shareText(l), cli.When(l.Until.Time)})
				}
				a.TableOr("nobody gets your position", []string{"TO", "WHAT", "UNTIL"}, rows)
			})
		},
	}
}

func locationStopCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "stop [TO]",
		Short: "End live shares",
		Long: `Stop ends the live share with one user, or all live shares. The last position is
sent again, marked as final, and stays with the recipient.`,
		Example:     "  outrider location stop bravo\n  outrider location stop",
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := livePath
			if len(args) == 1 {
				field := "to"
				if _, in := cli.Recipient(args[0]); in != "" {
					field = "in"
				}
				path += "?" + url.Values{field: {args[0]}}.Encode()
			}
			var out wire.Stopped
			return a.Do(cmd.Context(), http.MethodDelete, path, nil, &out, func() {
				a.Printf("%s ended\n", cli.Plural(out.Stopped, "live share", "live shares"))
			})
		},
	}
}

// receiverStates in words.
var receiverStates = map[string]string{
	string(position.Off):         "no receiver is set: see position.source in outrider config show",
	string(position.Unreachable): "the receiver does not answer",
	string(position.Searching):   "the receiver has no position now",
	string(position.Fixed):       "the receiver has a position",
}

func locationHereCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:         "here",
		Short:       "Show where this node is",
		Long:        "Here shows the newest position of the node's receiver, its age and its accuracy.",
		Example:     "  outrider location here\n  outrider location here --json",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var own wire.Position
			return a.Do(cmd.Context(), http.MethodGet, "/v1/position", nil, &own, func() { showHere(a, own) })
		},
	}
}

func showHere(a *cli.App, own wire.Position) {
	a.Printf("%-11s %s\n", "receiver", receiverStates[own.State])
	f := own.Fix
	if f == nil {
		return
	}
	a.Printf("%-11s %.6f %.6f\n", "position", f.Lat, f.Lon)
	if f.MGRS != "" {
		a.Printf("%-11s %s\n", "mgrs", cli.Clean(f.MGRS))
	}
	a.Printf("%-11s %s ago\n", "age", cli.Age(time.Duration(f.AgeS)*time.Second))
	if f.AccuracyM != nil {
		a.Printf("%-11s within %.0f m\n", "accuracy", *f.AccuracyM)
	}
}

// showPlace prints what there is to say of a received position: the grid
// reference, its age, and the way there from the node's own place.
func showPlace(a *cli.App, l wire.Location, own wire.Position, now time.Time) {
	if l.MGRS != "" {
		a.Printf("%-11s %s\n", "mgrs", cli.Clean(l.MGRS))
	}
	if !l.Time.IsZero() {
		old := ""
		if !l.StaleAt.IsZero() && now.After(l.StaleAt.Time) {
			old = ", out of date"
		}
		a.Printf("%-11s %s ago%s\n", "age", cli.Age(now.Sub(l.Time.Time)), old)
	}
	switch {
	case l.LiveUntil.IsZero():
	case now.Before(l.LiveUntil.Time):
		a.Printf("%-11s until %s\n", "live", cli.When(l.LiveUntil.Time))
	default:
		a.Printf("%-11s the share has ended\n", "live")
	}
	if f := own.Fix; f != nil {
		metres, bearing := position.Between(f.Lat, f.Lon, l.Lat, l.Lon)
		a.Printf("%-11s %s, bearing %03.0f° (own position %s old)\n", "from here", distance(metres), math.Mod(math.Round(bearing), 360), cli.Age(time.Duration(f.AgeS)*time.Second))
	}
}

// readBack prints a typed place as it was read.
func readBack(ctx context.Context, a *cli.App, lat, lon float64) {
	a.Printf("%-11s %s\n", "place", position.Place{Lat: lat, Lon: lon})
	mgrs, _ := position.MGRS(lat, lon) // a place on Earth
	showPlace(a, wire.Location{Lat: lat, Lon: lon, MGRS: mgrs}, a.WhereHere(ctx), time.Now())
}

// distance writes metres as people say them.
func distance(m float64) string {
	if m < 1000 {
		return fmt.Sprintf("%.0f m", m)
	}
	return fmt.Sprintf("%.1f km", m/1000)
}
