package compliance

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/core"
	"outrider/field-tests/scenario"
	"outrider/offline/compliance/inquiry"
)

// TestArchiveCopyCrossesTheCore has alice write to carol on her own node while its backhaul is
// cut, so the bundles are purged before the core sees them. The archive user is at the other site.
func TestArchiveCopyCrossesTheCore(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	u, err := core.NewUnits(ctx, scenario.Binary(t), t.TempDir())
	t.Cleanup(func() { must(u.Close()) })
	must(err)
	must(u.Alpha.HostUser(ctx, "carol"))
	must(u.Raise(ctx))
	must(core.Enter(ctx, u.Alpha, "carol"))
	must(core.Enter(ctx, u.Alpha, "alice"))
	_, err = u.Alpha.CLI(ctx, scenario.AdminPassword+"\n", "policy", "set", "default", "--compliance", "bob", "--admin-password-file", "-")
	must(err)
	var carol string
	must(scenario.Poll(ctx, "both sites to know the archive user, and alice to know carol", func() (bool, error) {
		users, err := u.Alpha.API.Users(ctx)
		for _, p := range users {
			if p.Name == "carol" && p.HasKeys {
				carol = p.ID
			}
		}
		near, _ := readers(ctx, u.Alpha)
		far, _ := readers(ctx, u.Bravo)
		return carol != "" && len(near) == 1 && len(far) == 1, err
	}))

	u.AlphaWay.Cut()
	u.AlphaWay.Drop()
	sent := time.Now().Truncate(time.Second)
	text, err := u.Alpha.API.Send(ctx, carol, "sold the fuel")
	must(err)
	file, err := u.Alpha.API.SendFile(ctx, carol, "route.kmz", bytes.NewReader(route))
	must(err)
	for _, id := range []string{text.ID, file.ID} {
		must(scenario.Poll(ctx, "delivery without the archive", func() (bool, error) {
			m, err := u.Alpha.API.Message(ctx, id)
			return m.State == "delivered", err
		}))
	}
	u.AlphaWay.Restore()

	out := t.TempDir()
	must(scenario.Poll(ctx, "the proof for both nodes", func() (bool, error) {
		if _, err := u.Bravo.CLI(ctx, scenario.UserPassword+"\n", "archive", "run", "bob", "--out", out, "--password-file", "-", "--once"); err != nil {
			return false, err
		}
		said, err := u.Bravo.CLI(ctx, "", "archive", "gaps", out, "--json")
		var gaps struct{ Nodes []inquiry.Coverage }
		if err == nil {
			err = json.Unmarshal([]byte(said), &gaps)
		}
		unproven := func(n inquiry.Coverage) bool { return n.Why != "" || n.Name != "bob" && n.Proven[0].Until.Before(sent) }
		return len(gaps.Nodes) == 2 && !slices.ContainsFunc(gaps.Nodes, unproven), err
	}))
	journal, err := os.ReadFile(filepath.Join(out, "receivedMessages.log"))
	must(err)
	for _, want := range []string{"sold the fuel", "route.kmz"} {
		if !bytes.Contains(journal, []byte(want)) {
			t.Errorf("the archive is proven complete and has no %q:\n%s", want, journal)
		}
	}
	if bytes.Contains(journal, []byte(`"file":"missing"`)) {
		t.Errorf("the file is archived without its content:\n%s", journal)
	}
}
