package alias

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"outrider/atak/depot"
	"outrider/atak/internal/cursor"
)

func TestADeviceChangesHandsAfterAMonth(t *testing.T) {
	now, path := time.Unix(1e9, 0), filepath.Join(t.TempDir(), "cursors")
	clock := func() time.Time { return now }
	for _, step := range []struct {
		days        time.Duration
		user, owner string
	}{{0, "bravo", "bravo"}, {claimDays, "carol", "A-1"}, {1, "carol", "carol"}, {0, "bravo", "A-1"}} {
		now = now.Add(step.days * 24 * time.Hour)
		u := OpenUIDs(cursor.Open(path, new(depot.Spool), clock, nil), clock)
		if err := u.Claim(step.user, step.user, "A-1"); err != nil || u.Owner("A-1") != step.owner {
			t.Errorf("%+v: the owner is %s, %v", step, u.Owner("A-1"), err)
		}
	}
}

func FuzzMessageID(f *testing.F) {
	const id = "7d3c1a52-0b1e-4c7a-9f10-2a6b8c4d5e6f"
	if len(PackID(id)) != 16 || len(PackID(strings.ToUpper(id))) != 17 || PackID(strings.ReplaceAll(id, "-", "")) != "" {
		f.Error("only a UUID is packed, in either case")
	}
	f.Add(id)
	f.Add(PackID(id))
	f.Fuzz(func(t *testing.T, s string) {
		if p := PackID(s); p != "" && UnpackID(p) != s || UnpackID(PackID(UnpackID(s))) != UnpackID(s) {
			t.Errorf("%q does not come back", s)
		}
	})
}
