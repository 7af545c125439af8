package node

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"outrider/atak"
	"outrider/atak/enrol"
	"outrider/node/api"
	"outrider/node/config"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/httpapi/openapi"
	"outrider/offline/policy"
)

var updateRoutes = flag.Bool("update", false, "rewrite the generated parts of api/ROUTES.md and api/API.md")

// upWithAPI also returns the node's API server.
func upWithAPI(t *testing.T, c config.Config) (r *running, server *api.Server) {
	h, _, _ := founded(t)
	r = upWith(t, h, c, func(n *Node) { n.onServe = func(s *api.Server) { server = s } })
	return r, server
}

// Any change to who may use a route shows as a change to ROUTES.md.
func TestRoutesAreDocumented(t *testing.T) {
	const file, marker = "api/ROUTES.md", "<!-- generated -->\n"
	_, server := upWithAPI(t, onLoopback(t))
	options := func(names []string) string {
		for _, name := range names {
			if _, ok := policy.Find(name); !ok {
				t.Errorf("a route names %q, which is no policy option", name)
			}
		}
		return strings.Join(names, ", ")
	}
	routes := server.Routes()
	slices.SortFunc(routes, func(a, b httpd.Route) int {
		return cmp.Or(cmp.Compare(strings.Fields(a.Pattern)[1], strings.Fields(b.Pattern)[1]), cmp.Compare(a.Pattern, b.Pattern))
	})
	var tables strings.Builder
	tables.WriteString("\n## HTTP API\n\n| Route | Audience | Needs | Per item |\n|---|---|---|---|\n")
	for _, r := range routes {
		audience := strings.NewReplacer(httpd.Users.String(), "all users", httpd.Public.String(), "public").Replace(r.Audience.String())
		fmt.Fprintf(&tables, "| `%s` | %s | %s | %s |\n", r.Pattern, audience, options(switchNames(r, false)), options(switchNames(r, true)))
	}
	tables.WriteString("\n## TAK HTTPS port\n\n| Route | Needs |\n|---|---|\n")
	for _, r := range atak.Routes() {
		fmt.Fprintf(&tables, "| `%s` | %s |\n", r.Pattern, options(append([]string{"atak"}, r.Needs...)))
	}
	tables.WriteString("\n## TAK enrolment port\n\n| Route | Audience |\n|---|---|\n")
	for _, r := range enrol.Routes() {
		fmt.Fprintf(&tables, "| `%s` | %s |\n", r.Pattern, map[bool]string{true: "public", false: "one-time password"}[r.Public])
	}

	text, documented, _ := strings.Cut(string(readFile(t, file)), marker)
	if *updateRoutes {
		if err := os.WriteFile(file, []byte(text+marker+tables.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if documented != tables.String() {
		t.Errorf("%s is out of date: run .ci/test -run %s ./node -update, and review the difference", file, t.Name())
	}
}

// The endpoints in API.md are generated from the routes' descriptions.
func TestEndpointsAreDocumented(t *testing.T) {
	const file = "api/API.md"
	_, server := upWithAPI(t, onLoopback(t))
	documented := string(readFile(t, file))
	generated, err := openapi.UpdateReference(documented, server.Routes())
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	if *updateRoutes {
		if err := os.WriteFile(file, []byte(generated), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if documented != generated {
		t.Errorf("%s is out of date: run .ci/test -run %s ./node -update, and review the difference", file, t.Name())
	}
}

func switchNames(r httpd.Route, perItem bool) (names []string) {
	for _, s := range r.Switches {
		if s.PerItem == perItem {
			names = append(names, s.Name)
		}
	}
	return names
}
