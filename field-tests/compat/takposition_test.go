package compat

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
	"outrider/node/api/wire"
)

// With default settings a TAK position is one message in the room of all users. Release 1, which
// has no rooms, gets a copy. Release 4 and later show it in the direct chat.
func TestReleasesShowATAKPositionForAll(t *testing.T) { withEachRelease(t, showsATAKPosition) }

func showsATAKPosition(t *testing.T, was, is string) {
	ctx, cancel := withLimit(t)
	defer cancel()
	p := newPair(t, ctx, is, was)
	readers := []side{p.bob, newSide(t, ctx, "carol", is), newSide(t, ctx, "dave", is)}
	for _, s := range readers[1:] {
		p.alice.invites(t, ctx, s)
		must(t, s.Up(ctx))
		s.login(t, ctx)
		p.alice.knows(t, ctx, s.user)
	}
	phone := p.alice.connectsTAK(t, ctx)
	must(t, phone.Position(48.5, 11.5))
	for _, s := range readers {
		s.API.ShowRooms()
		var got []wire.Message
		must(t, scenario.Poll(ctx, "the position at "+s.user+"'s node", func() (_ bool, err error) {
			got, err = s.API.Inbox(ctx)
			return slices.ContainsFunc(got, func(m wire.Message) bool { return m.Location != nil && m.Location.Lat == 48.5 }), err
		}))
		inRoom := s.user == "bob" && (was == release2.program(t) || was == release3.program(t))
		if len(got) != 1 || strings.HasPrefix(got[0].In, "room:") != inRoom {
			t.Errorf("%s has %+v, want one position (in a room: %t)", s.user, got, inRoom)
		}
	}
}

// connectsTAK restarts the node with the TAK bridge on, and connects a client of its user.
func (s side) connectsTAK(t *testing.T, ctx context.Context) *takclient.Client {
	t.Helper()
	spare, err := scenario.FreePorts("127.0.0.1", 2)
	must(t, err)
	stream, https := fmt.Sprint("127.0.0.1:", spare[0]), fmt.Sprint("127.0.0.1:", spare[1])
	must(t, s.Stop())
	must(t, s.Configure("lan", fmt.Sprintf("\n[store]\nfree_floor_mb = 16\n[atak]\nenabled = true\nlisten = %q\nlisten_https = %q\n", stream, https)))
	must(t, s.Up(ctx))
	file := filepath.Join(t.TempDir(), "client.zip")
	_, err = s.CLI(ctx, scenario.UserPassword+"\n", "atak", "enroll", s.user, "--to", file, "--address", "127.0.0.1", "--password-file", "-")
	must(t, err)
	pkg, err := os.ReadFile(file)
	must(t, err)
	id, err := takclient.Import(pkg)
	must(t, err)
	phone, err := takclient.Dial(ctx, takclient.Options{Identity: id, Stream: stream, HTTPS: https, UID: "ANDROID-aa", Callsign: "RAVEN"})
	must(t, err)
	t.Cleanup(func() { phone.Close() })
	return phone
}
