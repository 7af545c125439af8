package mapcmd

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

// ObjectCmd returns "outrider object", which manages shared map objects: markers, drawings and
// alerts.
func ObjectCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use: "object", Short: "Manage markers, drawings and alerts on the map",
		Long: `Object lists, creates, changes and deletes shared map objects. The web app and
TAK clients show the same objects.`,
		Example: "  outrider object put rv1 48.137,11.575 --label \"Rally point\"\n  outrider object list",
	}
	c.AddCommand(objectListCmd(a), objectPutCmd(a), a.WithDryRun(dryObject, objectRemoveCmd(a)))
	return c
}

func objectPath(id string) string { return "/v1/objects/" + url.PathEscape(id) }

func objectListCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List map objects", Long: "List shows the objects of all your conversations, the newest last.",
		Example: "  outrider object list --json", Args: cobra.NoArgs, Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Objects
			return a.Do(cmd.Context(), http.MethodGet, "/v1/objects", nil, &out, func() {
				var rows [][]string
				for _, o := range out.Objects {
					rows = append(rows, []string{o.ID, o.Kind, o.Label, fmt.Sprintf("%.5f,%.5f", o.Points[0][0], o.Points[0][1]), o.AuthorName})
				}
				a.TableOr("no map objects", []string{"ID", "KIND", "LABEL", "AT", "BY"}, rows)
			})
		},
	}
}

func objectPutCmd(a *cli.App) *cobra.Command {
	var given wire.Object
	c := &cobra.Command{
		Use: "put ID [LAT,LON]...", Short: "Create or change a map object",
		Long: `Put creates an object, or changes the given fields of an existing one. A new
object goes to everyone unless --to names a user, group:TITLE or room:TITLE.
Points are in degrees; put -- before the first negative one. An emergency is
sent as FLASH and alerts every TAK client until you delete it, for a day at
most.`,
		Example: "  outrider object put t1 48.137,11.575 --type a-h-G --label Tank\n  outrider object put r1 48.1,11.5 48.2,11.6 --kind route --to group:Convoy",
		Args:    cobra.MinimumNArgs(1), Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
	}
	f := c.Flags()
	f.StringVar(&given.To, "to", "", "who gets it: a person, group:TITLE or room:TITLE")
	f.StringVar(&given.Kind, "kind", "", "marker (the default), line, area, circle, route or emergency")
	f.StringVar(&given.Type, "type", "", "CoT type, such as a-h-G")
	f.StringVar(&given.Label, "label", "", "label on the map")
	f.StringVar(&given.Remarks, "remarks", "", "free-text remarks")
	f.StringVar(&given.Colour, "colour", "", "#rrggbb")
	f.StringVar(&given.Fill, "fill", "", "#rrggbb or #rrggbbaa")
	f.Float64Var(&given.RadiusM, "radius", 0, "of a circle, in metres")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		points, err := parsePoints(args[1:])
		if err != nil {
			return err
		}
		o, err := findObject(a, cmd, args[0])
		if err != nil {
			return err
		}
		for name, field := range map[string][2]*string{
			"kind": {&o.Kind, &given.Kind}, "type": {&o.Type, &given.Type}, "label": {&o.Label, &given.Label},
			"remarks": {&o.Remarks, &given.Remarks}, "colour": {&o.Colour, &given.Colour}, "fill": {&o.Fill, &given.Fill},
		} {
			if f.Changed(name) {
				*field[0] = *field[1]
			}
		}
		if f.Changed("radius") {
			o.RadiusM = given.RadiusM
		}
		if points != nil {
			o.Points = points
		}
		o.To, o.In = cli.Recipient(given.To)
		o.Stale = wire.Time{}
		var out wire.Object
		return a.Do(cmd.Context(), http.MethodPut, objectPath(args[0]), o, &out, func() { a.Printf("%s %s is on the map\n", cli.Clean(out.Kind), cli.Clean(out.ID)) })
	}
	return c
}

// findObject returns the object with the given ID, or a new marker if there is none.
func findObject(a *cli.App, cmd *cobra.Command, id string) (wire.Object, error) {
	c, err := a.Client()
	var all wire.Objects
	if err == nil {
		_, err = c.Call(cmd.Context(), http.MethodGet, "/v1/objects", nil, &all)
	}
	if i := slices.IndexFunc(all.Objects, func(o wire.Object) bool { return o.ID == id }); i >= 0 {
		return all.Objects[i], nil
	}
	return wire.Object{Kind: "marker"}, err
}

// parsePoints parses arguments of the form LAT,LON, in degrees.
func parsePoints(args []string) (points [][]float64, err error) {
	for _, arg := range args {
		first, second, _ := strings.Cut(arg, ",")
		lat, err1 := strconv.ParseFloat(first, 64)
		lon, err2 := strconv.ParseFloat(second, 64)
		if err1 != nil || err2 != nil || !(lat >= -90 && lat <= 90 && lon >= -180 && lon <= 180) {
			return nil, cli.UsageError("a point is LAT,LON in degrees, such as 48.137,11.575")
		}
		points = append(points, []float64{lat, lon})
	}
	return points, nil
}

func objectRemoveCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "delete ID", Short: "Delete a map object for everyone", Long: "Delete removes an object from all recipients' maps, or cancels your emergency.",
		Example: "  outrider object delete t1", Args: cobra.ExactArgs(1), Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Do(cmd.Context(), http.MethodDelete, objectPath(args[0]), nil, nil, func() { a.Printf("%s is deleted\n", cli.Clean(args[0])) })
		},
	}
}

// dryObject describes, for --dry-run, the object that "object delete" would delete.
func dryObject(ctx context.Context, a *cli.App, args []string) (items []string, err error) {
	all, err := cli.LookUp[wire.Objects](ctx, a, "/v1/objects")
	for _, o := range all.Objects {
		if o.ID == args[0] {
			items = append(items, fmt.Sprintf("the %s %q of %s, for everybody", o.Kind, o.Label, o.AuthorName))
		}
	}
	return items, err
}
