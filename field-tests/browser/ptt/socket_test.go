package ptt

import (
	"context"
	"encoding/json"
	"net/http"
	"testing"

	"github.com/coder/websocket"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/media/ptt"
	"outrider/node/api/wire"
	"outrider/node/nets"
)

func TestTheSocketIsGuarded(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	group("Convoy", alice, bob)
	var session wire.Session
	rig.Must(t, alice.API.Do(alice.Ctx, "POST", "/v1/session", wire.Login{User: alice.User, Password: scenario.UserPassword}, &session))
	var list wire.Messages
	rig.Must(t, json.Unmarshal([]byte(alice.Run("--json", "--rooms", "inbox", "list", "group:Convoy")), &list))
	convoy, own, cookie := list.Messages[0].In, alice.PageURL()[:len(alice.PageURL())-1], "outrider_session="+session.Token
	ctx, cancel := context.WithCancel(alice.Ctx)
	defer cancel()
	dial := func(in string, h http.Header) (*websocket.Conn, int) {
		t.Helper()
		conn, answer, err := websocket.Dial(ctx, own+"/v1/rooms/"+in+"/net", &websocket.DialOptions{HTTPHeader: h})
		if answer == nil {
			t.Fatal(err)
		}
		if conn != nil {
			t.Cleanup(func() { conn.CloseNow() })
		}
		return conn, answer.StatusCode
	}
	for name, c := range map[string]struct {
		header http.Header
		status int
	}{
		"no login":       {http.Header{"Origin": {own}}, 401},
		"no origin":      {http.Header{"Cookie": {cookie}}, 403},
		"another origin": {http.Header{"Cookie": {cookie}, "Origin": {"http://elsewhere.test"}}, 403},
	} {
		if _, status := dial(convoy, c.header); status != c.status {
			t.Errorf("%s: %d", name, status)
		}
	}

	count := byte(0)
	listen := func(in, user string) *websocket.Conn {
		t.Helper()
		conn, status := dial(in, http.Header{"Cookie": {cookie}, "Origin": {own}})
		if conn == nil {
			t.Fatalf("the own page: %d", status)
		}
		count++
		order, _ := json.Marshal(map[string]any{"type": "listen", "user": user, "key": append(make([]byte, ptt.KeyBytes-1), count)})
		rig.Must(t, conn.Write(ctx, websocket.MessageText, order))
		return conn
	}
	closes := func(what string, conn *websocket.Conn, code websocket.StatusCode) {
		t.Helper()
		var err error
		for err == nil {
			_, _, err = conn.Read(ctx)
		}
		if websocket.CloseStatus(err) != code {
			t.Errorf("%s: %v", what, err)
		}
	}
	var inside []*websocket.Conn
	for range nets.MaxUserSockets - 4 { // a socket that is refused may count for a moment longer
		inside = append(inside, listen(convoy, session.UserID))
	}
	closes("a tab of another user", listen(convoy, "aaaaaaaaaaaaaaaaaaaaaaaaaa"), 4001)
	closes("another group", listen("room:aaaaaaaaaaaaaaaaaaaaaaaaaa", session.UserID), 4002)
	closes("a person", listen("dm:"+session.UserID, session.UserID), 4002)
	babbler := listen(convoy, session.UserID)
	rig.Must(t, babbler.Write(ctx, websocket.MessageText, []byte(`{"type":"press","spurt":"no id"}`)))
	closes("nonsense", babbler, 4000)
	alice.Poll("the limit", func() (bool, error) {
		_, _, err := listen(convoy, session.UserID).Read(ctx)
		if int(count) > 2*nets.MaxUserSockets {
			t.Fatal("there is no limit")
		}
		return websocket.CloseStatus(err) == 4004, nil
	})

	logout, err := http.NewRequestWithContext(ctx, "DELETE", own+"/v1/session", nil)
	rig.Must(t, err)
	logout.Header = http.Header{"Authorization": {"Bearer " + session.Token}, "X-Outrider": {"1"}}
	answer, err := http.DefaultClient.Do(logout)
	rig.Must(t, err)
	answer.Body.Close()
	for _, conn := range inside {
		closes("after the logout", conn, 4001)
	}
}
