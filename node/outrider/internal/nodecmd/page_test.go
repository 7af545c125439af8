package nodecmd

import (
	"strings"
	"testing"

	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/outrider/internal/cli"
)

// TestPageForThisMachineOnly: who cannot reach the page from a phone is told
// which command to run, and its values do it.
func TestPageForThisMachineOnly(t *testing.T) {
	for says, urls := range map[string][]string{
		"The web app is for this machine only.": {"http://127.0.0.1:7480/"},
		"The web app is off.":                   nil,
	} {
		var out strings.Builder
		a := &cli.App{Out: &out}
		showPage(a, wire.Page{URLs: urls})
		text := out.String()
		_, values, ok := strings.Cut(text, "next: outrider config set page.listen ")
		if !strings.Contains(text, says) || !ok {
			t.Fatalf("with %v: %s", urls, text)
		}
		lines, err := config.Set(nil, "page.listen", strings.Fields(values))
		if err != nil {
			t.Fatal(err)
		}
		c, err := config.Parse(lines)
		if err != nil {
			t.Fatalf("%v\n%s", err, lines)
		}
		listeners := c.Page.Listeners()
		if len(listeners) != 2 || listeners[0].TLS || !listeners[1].TLS || listeners[1].Addr.Port() != c.PagePort() {
			t.Errorf("the lines give %v", listeners)
		}
	}
}
