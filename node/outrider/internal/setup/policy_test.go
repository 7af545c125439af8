package setup

import (
	"log/slog"
	"testing"

	"outrider/mesh/identity"
	"outrider/node"
	"outrider/node/config"
)

func TestASetupFileHardensOnlyIfItSaysSo(t *testing.T) {
	for _, want := range []bool{false, true} {
		d, _ := boxed(t)
		p := founding
		p.Harden = want
		_, err := d.apply(t.Context(), p, nil)
		must(t, err)
		checkHardened(t, d, want)
	}
}

func checkHardened(t *testing.T, d Device, want bool) {
	t.Helper()
	h, err := node.OpenHome(d.Dir)
	must(t, err)
	defer h.Close()
	policies, closeStore, err := node.OfflineConfigs(h, config.Default(), slog.New(slog.DiscardHandler))
	must(t, err)
	defer closeStore()
	p, err := policies.Policy(t.Context(), identity.UserID{1})
	must(t, err)
	if got := p.Settings["hardened"].Value == "on"; got != want {
		t.Errorf("hardened = %v, want %v", got, want)
	}
}
