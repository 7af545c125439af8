package chatcmd

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/outrider/internal/cli"
)

// pictureFlags holds the flags of "location export", which writes the situational picture:
// positions, tracks and map objects.
type pictureFlags struct {
	format, since, until, output string
	force                        bool
}

func pictureCmd(a *cli.App) *cobra.Command {
	var f pictureFlags
	c := &cobra.Command{
		Use:   "export",
		Short: "Write positions, tracks and map objects as KML or GeoJSON",
		Long: `Export writes the positions, tracks and map objects that you can see, for use in
other programs. --since and --until take a time, or a duration before now. The
export is unencrypted and does not expire.`,
		Example:     "  outrider location export --output now.kml\n  outrider location export --format geojson --since 2h --until 2026-03-01T12:00:00Z",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing, cli.ExitConflict),
		RunE:        func(cmd *cobra.Command, _ []string) error { return f.export(cmd.Context(), a) },
	}
	c.Flags().StringVar(&f.format, "format", "", "kml or geojson (default kml; geojson with --json)")
	c.Flags().StringVar(&f.since, "since", "", "leave out positions that are older")
	c.Flags().StringVar(&f.until, "until", "", "leave out what is newer")
	c.Flags().StringVarP(&f.output, "output", "o", "-", "write to this file; - is standard output")
	c.Flags().BoolVar(&f.force, "force", false, "replace an existing file")
	return c
}

// query validates the flags and returns the query for GET /v1/picture.
func (f pictureFlags) query(asJSON bool) (url.Values, error) {
	switch {
	case f.format == "" && asJSON:
		f.format = "geojson"
	case f.format == "":
		f.format = "kml"
	case f.format != "kml" && f.format != "geojson":
		return nil, cli.UsageError("--format is kml or geojson")
	case f.format == "kml" && asJSON && f.output == "-":
		return nil, cli.UsageError("KML is not JSON: add --output, or leave out --json")
	}
	q := url.Values{"format": {f.format}}
	for name, v := range map[string]string{"since": f.since, "until": f.until} {
		if span, err := cli.ParseDuration(v); err == nil {
			v = time.Now().Add(-span).Format(time.RFC3339)
		}
		if _, err := time.Parse(time.RFC3339, v); err == nil {
			q.Set(name, v)
		} else if v != "" {
			return nil, cli.UsageError("--%s takes a duration such as 2h, or a time such as 2026-03-01T12:00:00Z", name)
		}
	}
	return q, nil
}

func (f pictureFlags) export(ctx context.Context, a *cli.App) error {
	q, err := f.query(a.JSON)
	if err != nil {
		return err
	}
	c, err := a.Client()
	if err != nil {
		return err
	}
	resp, err := c.Request(ctx, http.MethodGet, "/v1/picture?"+q.Encode(), "", nil, 0)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if f.output == "-" {
		if _, err := io.Copy(a.Out, resp.Body); err != nil {
			return c.TransportError(ctx, err)
		}
		return nil
	}
	n, err := cli.WriteWhole(f.output, resp, f.force)
	if err != nil {
		return err
	}
	if a.JSON {
		return a.Emit(map[string]any{"path": f.output, "bytes": n})
	}
	a.Printf("%s, %s\n", cli.Clean(f.output), cli.BytesText(n))
	return nil
}
