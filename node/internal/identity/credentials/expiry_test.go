package credentials

import (
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"outrider/node/api/wire"
	"outrider/offline/policy"
)

const day = 24 * time.Hour

type hardened bool

func (hardened) Changed() <-chan struct{} { return nil }

func (h hardened) State() policy.State {
	var g policy.Group
	g.Group, g.Switches.Hardened = policy.Default, bool(h)
	return policy.State{Groups: []policy.Group{g}}
}

func TestWhenCredentialsExpire(t *testing.T) {
	const never = 0
	for _, c := range []struct {
		kind            string
		hardened        hardened
		used, connected bool
		wantDay         int
	}{
		{wire.CredentialAPIToken, false, false, false, never},
		{wire.CredentialAPIToken, true, false, false, 30},
		{wire.CredentialAPIToken, true, true, false, 90},
		{wire.CredentialPhoneApp, true, true, false, 90},
		{AdminToken, true, true, false, 90},
		{wire.CredentialTAK, true, false, false, 30},
		{wire.CredentialTAK, true, true, false, never},
		{wire.CredentialTAK, true, false, true, never},
		{wire.CredentialGateway, true, false, false, never},
	} {
		today, endedOn := 0, never
		deps := ExpiryDeps{
			Path: filepath.Join(t.TempDir(), "ages"), Policies: c.hardened, Log: slog.New(slog.DiscardHandler),
			Elapsed: func() time.Duration { return time.Duration(1000+today) * day },
		}
		one := Credential{Credential: wire.Credential{ID: "id", Kind: c.kind}, Connected: c.connected, End: func() error { endedOn = today; return nil }}
		for ; today <= 120 && endedOn == never; today += 10 {
			e := OpenExpiry(deps) // as after a restart
			due := c.wantDay != never && today == c.wantDay
			if (c.used || due) && e.Use("id", c.kind) == due {
				t.Errorf("%+v: Use on day %d = %v, want %v", c, today, due, !due)
			}
			if err := e.sweep(func() ([]Credential, error) { return []Credential{one}, nil }); err != nil {
				t.Fatal(err)
			}
		}
		if endedOn != c.wantDay {
			t.Errorf("%+v: ended on day %d, want %d", c, endedOn, c.wantDay)
		}
	}
}

func TestDowntimeThatIsLearntLateAgesNothingNewer(t *testing.T) {
	elapsed := day
	deps := ExpiryDeps{Path: filepath.Join(t.TempDir(), "ages"), Policies: hardened(true), Elapsed: func() time.Duration { return elapsed }}
	OpenExpiry(deps).Use("earlier", AdminToken)
	elapsed += time.Hour
	e := OpenExpiry(deps)
	e.Use("new", AdminToken)
	elapsed += 100 * day
	for id, want := range map[string]bool{"earlier": false, "new": true} {
		if got := e.Use(id, AdminToken); got != want {
			t.Errorf("Use(%q) = %v, want %v", id, got, want)
		}
	}
}
