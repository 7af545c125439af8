package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/position"
)

func locationCmd(a *app) *cobra.Command {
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

func locationShareCmd(a *app) *cobra.Command {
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
		Annotations: exits(exitNotRunning, exitLogin, exitMissing, exitConflict, exitBusy),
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

func shareLocation(ctx context.Context, a *app, args []string, f shareFlags) error {
	own := f.here || f.live != "" && len(args) == 1
	switch {
	case own && len(args) != 1:
		return usageError("--here sends this node's position: give only the recipient")
	case f.here && f.live != "":
		return usageError("--live without a position sends where this node is: leave out --here")
	case !own && len(args) == 1:
		return usageError("give a recipient, and latitude and longitude or an MGRS reference; or use --here")
	case own && f.accuracy != 0:
		return usageError("--accuracy needs a typed position")
	case f.every != "" && f.live == "":
		return usageError("--every needs --live")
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
	if err := post(ctx, a, "/v1/locations", f.send, in); err != nil || own || a.json {
		return err
	}
	readBack(ctx, a, *in.Lat, *in.Lon)
	return a.werr
}

// southOrWest is a number that would be taken for a flag.
var southOrWest = regexp.MustCompile(`^-[0-9][0-9.,°]*$`)

// plainMinus writes the minus of positions as the sign that begins no flag.
func plainMinus(args []string) []string {
	at := slices.Index(args, "location")
	if at < 0 || at+1 >= len(args) || args[at+1] != "share" {
		return args
	}
	args = slices.Clone(args)
	for i := at + 3; i < len(args); i++ {
		if before := args[i-1]; southOrWest.MatchString(args[i]) && !strings.HasPrefix(before, "--") {
			args[i] = "\u2212" + args[i][1:]
		}
	}
	return args
}

// givenPlace reads a position given by hand: degrees, or a grid reference, which names
// a square and so has an accuracy of its own.
func givenPlace(a *app, args []string, accuracy float64) (out wire.Place, err error) {
	text := strings.Join(args[1:], " ")
	p, err := position.Parse(text, language(a) == "de")
	if u, ok := errors.AsType[position.Unclear](err); ok {
		return out, usageError("%q: %s", shorten(text), strings.TrimPrefix(u.Error(), "position: "))
	}
	if math.IsNaN(accuracy) || accuracy < 0 || accuracy > 1e6 {
		return out, usageError("--accuracy is in metres, 0 to 1000000")
	}
	if p.Ost && !a.json {
		a.printf("O is read as Ost, which is east: %s\n", p)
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

func shareLive(ctx context.Context, a *app, args []string, f shareFlags) error {
	if f.send.precedence != "" || f.send.ttl != "" || f.send.once != "" || f.note != "" {
		return usageError("--live takes no --precedence, --ttl, --once or --note")
	}
	span, err := parseDuration(f.live)
	if err != nil || span < 10*time.Second || span > 24*time.Hour {
		return usageError("--live %q: expected a duration from 10s to 24h", shorten(f.live))
	}
	in := wire.NewShare{ForS: int64(span / time.Second)}
	in.To, in.In = whom(args[0])
	if len(args) > 1 {
		if in.Place, err = givenPlace(a, args, f.accuracy); err != nil {
			return err
		}
		in.Source = "entered"
	}
	if f.every != "" {
		every, err := parseDuration(f.every)
		if err != nil || every < 10*time.Second || every > time.Hour {
			return usageError("--every %q: expected a duration from 10s to 1h", shorten(f.every))
		}
		s := int64(every / time.Second)
		in.EveryS = &s
	}
	var l wire.Share
	return a.do(ctx, http.MethodPost, livePath, in, &l, func() {
		a.printf("%s gets %s until %s\n", clean(l.To.Label()), shareText(l), when(l.Until.Time))
		if in.Lat != nil {
			readBack(ctx, a, *in.Lat, *in.Lon)
		}
	})
}

func locationLiveCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "live",
		Short:       "List who gets your position now",
		Long:        "Live lists your active live shares.",
		Example:     "  outrider location live",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning, exitLogin),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Shares
			return a.do(cmd.Context(), http.MethodGet, livePath, nil, &out, func() {
				rows := [][]string{}
				for _, l := range out.Shares {
					rows = append(rows, []string{l.To.Label(), shareText(l), when(l.Until.Time)})
				}
				a.tableOr("nobody gets your position", []string{"TO", "WHAT", "UNTIL"}, rows)
			})
		},
	}
}

func locationStopCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "stop [TO]",
		Short: "End live shares",
		Long: `Stop ends the live share with one user, or all live shares. The last position is
sent again, marked as final, and stays with the recipient.`,
		Example:     "  outrider location stop bravo\n  outrider location stop",
		Args:        cobra.MaximumNArgs(1),
		Annotations: exits(exitNotRunning, exitLogin, exitMissing),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := livePath
			if len(args) == 1 {
				field := "to"
				if _, in := whom(args[0]); in != "" {
					field = "in"
				}
				path += "?" + url.Values{field: {args[0]}}.Encode()
			}
			var out wire.Stopped
			return a.do(cmd.Context(), http.MethodDelete, path, nil, &out, func() {
				a.printf("%s ended\n", plural(out.Stopped, "live share", "live shares"))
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

func locationHereCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "here",
		Short:       "Show where this node is",
		Long:        "Here shows the newest position of the node's receiver, its age and its accuracy.",
		Example:     "  outrider location here\n  outrider location here --json",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var own wire.Position
			return a.do(cmd.Context(), http.MethodGet, "/v1/position", nil, &own, func() { showHere(a, own) })
		},
	}
}

func showHere(a *app, own wire.Position) {
	a.printf("%-11s %s\n", "receiver", receiverStates[own.State])
	f := own.Fix
	if f == nil {
		return
	}
	a.printf("%-11s %.6f %.6f\n", "position", f.Lat, f.Lon)
	if f.MGRS != "" {
		a.printf("%-11s %s\n", "mgrs", clean(f.MGRS))
	}
	a.printf("%-11s %s ago\n", "age", span(time.Duration(f.AgeS)*time.Second))
	if f.AccuracyM != nil {
		a.printf("%-11s within %.0f m\n", "accuracy", *f.AccuracyM)
	}
}

// whereHere asks where the node is. A node that does not say has no place, and
// that is no error to whoever asked for something else.
func (a *app) whereHere(ctx context.Context) (own wire.Position) {
	c, err := a.client()
	if err != nil {
		return own
	}
	if _, err := c.call(ctx, http.MethodGet, "/v1/position", nil, &own); err != nil {
		return wire.Position{}
	}
	return own
}

// span writes a time that has passed in one unit.
func span(d time.Duration) string {
	switch {
	case d < 2*time.Minute:
		return fmt.Sprintf("%d s", max(0, d/time.Second))
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", d/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", d/time.Hour)
	}
	return fmt.Sprintf("%d days", d/(24*time.Hour))
}

// showPlace prints what there is to say of a received position: the grid
// reference, its age, and the way there from the node's own place.
func showPlace(a *app, l wire.Location, own wire.Position, now time.Time) {
	if l.MGRS != "" {
		a.printf("%-11s %s\n", "mgrs", clean(l.MGRS))
	}
	if !l.Time.IsZero() {
		old := ""
		if !l.StaleAt.IsZero() && now.After(l.StaleAt.Time) {
			old = ", out of date"
		}
		a.printf("%-11s %s ago%s\n", "age", span(now.Sub(l.Time.Time)), old)
	}
	switch {
	case l.LiveUntil.IsZero():
	case now.Before(l.LiveUntil.Time):
		a.printf("%-11s until %s\n", "live", when(l.LiveUntil.Time))
	default:
		a.printf("%-11s the share has ended\n", "live")
	}
	if f := own.Fix; f != nil {
		metres, bearing := position.Between(f.Lat, f.Lon, l.Lat, l.Lon)
		a.printf("%-11s %s, bearing %03.0f° (own position %s old)\n", "from here", distance(metres), math.Mod(math.Round(bearing), 360), span(time.Duration(f.AgeS)*time.Second))
	}
}

// readBack prints a typed place as it was read.
func readBack(ctx context.Context, a *app, lat, lon float64) {
	a.printf("%-11s %s\n", "place", position.Place{Lat: lat, Lon: lon})
	mgrs, _ := position.MGRS(lat, lon) // a place on Earth
	showPlace(a, wire.Location{Lat: lat, Lon: lon, MGRS: mgrs}, a.whereHere(ctx), time.Now())
}

// distance writes metres as people say them.
func distance(m float64) string {
	if m < 1000 {
		return fmt.Sprintf("%.0f m", m)
	}
	return fmt.Sprintf("%.1f km", m/1000)
}
