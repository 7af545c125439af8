package node

import (
	"slices"
	"testing"

	"outrider/field-tests/wait"
	"outrider/node/api/wire"
)

func TestATrackerSendsWhileItsUserIsLoggedOut(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	app := b.connect(wire.NewApp{App: "traccar", SendOnly: true})
	report := "POST /v1/traccar/" + app.Token + "?lat=47&lon=7&alarm=sos"
	b.restart()
	b.phone("").must(t, report, nil, nil)
	alice := b.bearer(b.token)
	alice.header.Set(wire.RoomsHeader, "1")
	wait.Until(t, "the emergency and the position", func() bool {
		var objects wire.Objects
		var positions wire.Messages
		alice.must(t, "GET /v1/objects", nil, &objects)
		alice.must(t, "GET /v1/locations", nil, &positions)
		return slices.ContainsFunc(objects.Objects, func(o wire.Object) bool { return o.Label == "SOS Echo" && o.Everybody && o.Points[0][0] == 47 }) &&
			slices.ContainsFunc(positions.Messages, func(m wire.Message) bool { return m.Location.Lat == 47 })
	})
	b.bearer(app.Token).wants(t, "no_session", "GET /v1/conversations", nil)
	b.setOptions(map[string]string{"location": "off"})
	b.phone("").wants(t, "policy", report, nil)
	b.must(b.ask("DELETE", "/v1/accounts/Echo/credentials/"+app.ID, nil, nil))
	b.phone("").wants(t, "bad_token", report, nil)
}
