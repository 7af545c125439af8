package node

import (
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/wait"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

func TestReportsFollowThePolicyOnPositions(t *testing.T) {
	t.Parallel()
	const grid = "32U"
	b := newBotNode(t)
	alice, echo := logInAs(t, b.server, persona{name: aliceName, kind: httpd.Member}), b.owner()
	report := func(c *apiClient, form string, outgoing bool) (m wire.Message) {
		t.Helper()
		wait.Until(t, "the "+form, func() bool {
			var found wire.Found
			c.must(t, "GET /v1/reports", nil, &found)
			for _, m = range found.Messages {
				if m.Report.Form == form && m.Outgoing == outgoing {
					return true
				}
			}
			return false
		})
		return m
	}
	sitrep := func(from *apiClient, to string) {
		t.Helper()
		from.must(t, "POST /v1/reports", wire.NewReport{Draft: wire.Draft{To: to}, Form: "sitrep", Fields: map[string]string{"location": "48.137,11.575"}}, nil)
	}
	sitrep(echo, aliceName)
	sitrep(alice, "Echo")
	b.must(b.do("PUT", "/v1/objects/c1", wire.Object{To: "Echo", Kind: "marker", Type: "b-r-f-h-c", Points: [][]float64{{48.3, 11.7}}}, new(any)))

	for _, c := range []struct {
		location, mapOption string
		symbols, markerGrid bool
	}{{"off", "on", false, false}, {"on", "off", false, true}, {"on", "on", true, true}} {
		settings := map[string]string{"location": c.location, "map": c.mapOption}
		b.mustPost("/v1/configs", wire.NewConfig{Group: "quiet", Members: []string{"Echo"}, Settings: settings, Push: true, AdminPassword: adminPassword})
		wait.Until(t, "the policy", func() bool {
			_, options := rulesOf(t, echo)
			return (options["location"].Value == "off") == (c.location == "off") && (options["map"].Value == "off") == (c.mapOption == "off")
		})
		for reader, client := range map[string]*apiClient{aliceName: alice, "Echo": echo} {
			m := report(client, "SITREP", false)
			if got := m.Report.Symbol != nil; got != c.symbols || !strings.Contains(m.Words(), grid) {
				t.Errorf("with %v, %s got a symbol: %v, and %q; want %v, and the typed grid", settings, reader, got, m.Words(), c.symbols)
			}
		}
		m := report(echo, "MEDEVAC", false)
		if got := strings.Contains(m.Words(), grid); got != c.markerGrid {
			t.Errorf("with %v, the report of a marker has its grid: %v, want %v: %q", settings, got, c.markerGrid, m.Words())
		}
		var found wire.Found
		echo.must(t, "GET /v1/search?q="+grid, nil, &found)
		if got := slices.ContainsFunc(found.Messages, func(hit wire.Message) bool { return hit.ID == m.ID }); got != c.markerGrid {
			t.Errorf("with %v, a search for the grid finds the report of a marker: %v, want %v", settings, got, c.markerGrid)
		}
		if own := report(alice, "MEDEVAC", true); !strings.Contains(own.Words(), grid) {
			t.Errorf("with %v, its author got %q, want the grid", settings, own.Words())
		}
	}
}
