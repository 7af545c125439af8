package setup

import (
	"log/slog"
	"testing"

	"outrider/mesh/identity"
	"outrider/node"
	"outrider/node/config"
)

func TestANewNetworkIsHardened(t *testing.T) {
	d, _ := boxed(t)
	_, err := d.apply(t.Context(), founding, nil)
	must(t, err)
	h, err := node.OpenHome(d.Dir)
	must(t, err)
	defer h.Close()
	policies, closeStore, err := node.OfflineConfigs(h, config.Default(), slog.New(slog.DiscardHandler))
	must(t, err)
	defer closeStore()
	p, err := policies.Policy(t.Context(), identity.UserID{1})
	must(t, err)
	if got := p.Settings["hardened"].Value; got != "on" {
		t.Errorf("hardened = %q, want on", got)
	}
}
