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

func TestOnlyTheFounderMayOperate(t *testing.T) {
	for _, want := range []bool{false, true} {
		d, _ := boxed(t)
		p := founding
		p.Harden, p.MayOperate = true, want
		result, err := d.apply(t.Context(), p, nil)
		must(t, err)
		founder, err := identity.ParseUserID(result.User)
		must(t, err)
		checkOption(t, d, founder, "may-operate", want)
		checkOption(t, d, founder, "hardened", true)
		checkOption(t, d, identity.UserID{1}, "may-operate", false)
	}
}

func checkHardened(t *testing.T, d Device, want bool) {
	t.Helper()
	checkOption(t, d, identity.UserID{1}, "hardened", want)
}

func checkOption(t *testing.T, d Device, user identity.UserID, option string, want bool) {
	t.Helper()
	h, err := node.OpenHome(d.Dir)
	must(t, err)
	defer h.Close()
	policies, closeStore, err := node.OfflineConfigs(h, config.Default(), slog.New(slog.DiscardHandler))
	must(t, err)
	defer closeStore()
	p, err := policies.Policy(t.Context(), user)
	must(t, err)
	if got := p.Settings[option].Value == "on"; got != want {
		t.Errorf("%s = %v, want %v", option, got, want)
	}
}
