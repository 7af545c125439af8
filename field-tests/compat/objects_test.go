package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
	"outrider/node/api/wire"
)

// An old node reads the position of a TAK client that tells its team, role and battery, and
// is shown nothing of an object for everybody. After the update it has the object.
func TestOldNodeAndTheSharedMap(t *testing.T) {
	t.Parallel()
	old, now := Old(t), scenario.Shipped(t)
	ctx, cancel := withLimit(t)
	defer cancel()
	p := newPair(t, ctx, now, old)
	spare, err := scenario.FreePorts("127.0.0.1", 2)
	must(t, err)
	stream, https := fmt.Sprint("127.0.0.1:", spare[0]), fmt.Sprint("127.0.0.1:", spare[1])
	must(t, p.alice.Stop())
	must(t, p.alice.Configure("lan", fmt.Sprintf("\n[store]\nfree_floor_mb = 16\n[atak]\nenabled = true\nlisten = %q\nlisten_https = %q\n", stream, https)))
	must(t, p.alice.Up(ctx))
	file := filepath.Join(t.TempDir(), "client.zip")
	_, err = p.alice.CLI(ctx, scenario.UserPassword+"\n", "atak", "enroll", "alice", "--to", file, "--address", "127.0.0.1", "--password-file", "-")
	must(t, err)
	pkg, err := os.ReadFile(file)
	must(t, err)
	id, err := takclient.Import(pkg)
	must(t, err)
	phone, err := takclient.Dial(ctx, takclient.Options{Identity: id, Stream: stream, HTTPS: https, UID: "ANDROID-aa", Callsign: "RAVEN"})
	must(t, err)
	defer phone.Close()

	must(t, phone.Send(takclient.Event("tank", "a-h-G", "h-g-i-g-o", time.Hour, cot.E("archive"))))
	here := takclient.Event("ANDROID-aa", "a-f-G-E-V", "m-g", time.Hour, cot.E("contact", "callsign", "RAVEN", "endpoint", "*:-1:stcp"),
		cot.E("__group", "name", "Red", "role", "Medic"), cot.E("status", "battery", "81"))
	here.Point.Lat = 48.5
	must(t, phone.Send(here))
	var got []wire.Message
	must(t, scenario.Poll(ctx, "the position", func() (_ bool, err error) {
		got, err = p.bob.API.Inbox(ctx)
		return slices.ContainsFunc(got, func(m wire.Message) bool { return m.Location != nil }), err
	}))
	if len(got) != 1 || got[0].Location.Lat != 48.5 || got[0].Location.Note != "" {
		t.Errorf("the old node has %+v", got)
	}

	must(t, p.bob.Stop())
	p.bob.Bin = now
	must(t, p.bob.Up(ctx))
	p.bob.login(t, ctx)
	must(t, scenario.Poll(ctx, "the object after the update", func() (bool, error) {
		var all wire.Objects
		err := p.bob.API.Do(ctx, "GET", "/v1/objects", nil, &all)
		return len(all.Objects) == 1, err
	}))
}
