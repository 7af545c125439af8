package web

import (
	"regexp"
	"testing"

	"outrider/offline/policy"
)

// The admin page loads the page's first words and its own, and no other part's.
func TestAdminPageHasItsWords(t *testing.T) {
	have := english(t, "static/lang/en.mjs", "static/admin/lang/en.mjs")
	for _, m := range regexp.MustCompile(`'((?:admin|error|login|nav|settings)\.[\w.-]+)'`).FindAllStringSubmatch(sourceOf(t, "static/admin", "-"), -1) {
		if have[m[1]] == nil {
			t.Errorf("the admin page does not load the word %q", m[1])
		}
	}
	for _, s := range policy.Table {
		if have["admin.switch."+s.Name] == nil {
			t.Errorf("static/admin/lang/en.mjs has no word admin.switch.%s", s.Name)
		}
	}
}
