package door

import (
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/scenario"
)

// An admin works from a phone on the node's Wi-Fi, which trusts the network's authority.
func TestAdminPageOverTLS(t *testing.T) {
	box := startNode(t)
	p := phone(t, fetchCA(t, box), nil)
	shows := func(selector, words string) {
		t.Helper()
		must(t, p.Wait(selector, `document.querySelector('`+selector+`')?.textContent.includes('`+words+`')`))
	}
	must(t, p.Open(secure+"admin/"))
	shows("#login-submit", "")
	must(t, p.Fill("#login-password", scenario.AdminPassword))
	must(t, p.Click("#login-submit"))
	shows("#people-count", "1 of 1")

	must(t, p.Go("#nodes"))
	shows(".tiles .row", "")
	must(t, p.Click(".tiles .row"))
	must(t, p.Click("#node-rename"))
	must(t, p.Fill("#node-name", "vehicle 3"))
	must(t, p.Click("#rename-submit"))
	shows(".tiles", "vehicle 3")
	if out, err := box.CLI(t.Context(), "", "nodes"); err != nil || !strings.Contains(out, "vehicle 3") {
		t.Errorf("the node lists %s (%v)", out, err)
	}
	if slices.ContainsFunc(p.Requests(), func(r browser.Request) bool { return strings.HasPrefix(r.URL, "http:") }) {
		t.Errorf("something went without TLS: %v", p.Requests())
	}
}
