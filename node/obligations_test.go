package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// founder is a client in the session of the node's first user.
func (b *botNode) founder() *apiClient {
	c := logInAs(b.t, b.server, persona{kind: httpd.Operator})
	c.header.Set("Authorization", "Bearer "+b.token)
	return c
}

// awaitObligations waits until the list has the given kinds, each followed by its reasons and answers.
func (c *apiClient) awaitObligations(t *testing.T, want string) (all []wire.Obligation) {
	t.Helper()
	last := want
	wait.Until(t, fmt.Sprintf("the obligations %q", want), func() bool {
		var list wire.Obligations
		c.must(t, "GET /v1/obligations", nil, &list)
		all = slices.Concat(list.Obligations, list.Ended)
		var words []string
		for _, o := range all {
			words = append(words, o.Kind)
			for _, m := range o.Missing {
				words = append(words, m.Name+":"+m.Reason)
			}
			for _, a := range o.Answers {
				words = append(words, a.Name+":"+a.Answer)
			}
		}
		got := strings.Join(words, " ")
		if got != want && got != last {
			t.Logf("got %q, want %q", got, want)
		}
		last = got
		return got == want
	})
	return all
}

func TestObligationsLastUntilSettled(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	b.setOptions(map[string]string{"confirm-within": "1h"})
	alice, echo := b.founder(), b.owner()
	b.tell("priority")
	alice.must(t, "POST /v1/messages", map[string]any{"to": "Echo", "text": "move", "precedence": "flash", "ask_ack": true}, nil)
	sent := alice.awaitObligations(t, "unconfirmed Echo:at_node")[0]
	if got := sent.Due.Sub(sent.Time.Time); got != time.Hour || sent.Overdue {
		t.Errorf("due after %v, overdue %v; want 1h, false", got, sent.Overdue)
	}
	order := echo.awaitObligations(t, "order")[0].ID
	echo.must(t, "POST /v1/fetched", wire.Fetched{IDs: []string{order}}, nil)
	alice.awaitObligations(t, "unconfirmed Echo:unread")
	echo.must(t, "POST /v1/messages/"+order+"/read", nil, nil)
	alice.awaitObligations(t, "unconfirmed Echo:unacknowledged")
	if got := echo.call("POST /v1/obligations/"+order+"/dismiss", nil).Code; got != 409 {
		t.Errorf("dismissing an order: got status %d, want 409", got)
	}
	if got, want := strings.TrimSpace(echo.call("PUT /v1/watch", nil).Body.String()), `{"locked":false,"alerts":[],"obligations":{"orders":1}}`; got != want {
		t.Errorf("watch = %s, want %s", got, want)
	}
	alice.must(t, "POST /v1/obligations/"+sent.ID+"/alerted", nil, nil)
	b.tell("immediate")
	second := alice.awaitObligations(t, "unconfirmed Echo:unacknowledged unconfirmed Echo:at_node")[1].ID
	alice.must(t, "POST /v1/obligations/"+second+"/dismiss", nil, nil)

	b.restart()
	alice, echo = b.founder(), b.owner()
	if !alice.awaitObligations(t, "unconfirmed Echo:unacknowledged")[0].Alerted {
		t.Error("alerted = false after a restart, want true")
	}
	alice.must(t, "POST /v1/messages/"+sent.ID+"/again", nil, nil)
	wait.Until(t, "the repetition to replace the order", func() bool { return echo.awaitObligations(t, "order")[0].ID != order })
	echo.must(t, "POST /v1/messages/"+order+"/acknowledge", nil, nil)
	echo.awaitObligations(t, "")
	alice.awaitObligations(t, "")

	alice.must(t, "POST /v1/messages/"+second+"/edit", map[string]string{"text": "all clear"}, nil)
	alice.awaitObligations(t, "unconfirmed Echo:at_node")
	alice.must(t, "POST /v1/messages/"+second+"/recall", nil, nil)
	alice.awaitObligations(t, "")
}

func TestAnswersBelongToOneEmergency(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	alice, echo := b.founder(), b.owner()
	raise := func(kind string, lat float64) {
		alice.must(t, "PUT /v1/objects/sos", wire.Object{Kind: "emergency", Type: kind, Points: [][]float64{{lat, 7}}}, nil)
	}
	raise("b-a-o-tbl", 46)
	answer := "POST /v1/obligations/" + echo.awaitObligations(t, "emergency")[0].ID + "/answer"
	echo.wants(t, "bad_request", answer, wire.NewEmergencyAnswer{Answer: "later"})
	echo.wants(t, "bad_request", answer, wire.NewEmergencyAnswer{Answer: "message"})
	alice.wants(t, "not_found", answer, wire.NewEmergencyAnswer{Answer: "coming"})
	for _, kind := range []string{"call", "coming"} {
		echo.must(t, answer, wire.NewEmergencyAnswer{Answer: kind}, nil)
		alice.awaitObligations(t, "emergency Echo:"+kind)
	}
	wait.Until(t, "the answer as a text", func() bool { return alice.sees(t, "GET /v1/conversations", "On my way") })

	raise("b-a-o-tbl", 47)
	b.restart()
	alice, echo = b.founder(), b.owner()
	alice.awaitObligations(t, "emergency Echo:coming")
	wait.Until(t, "the new position", func() bool { return echo.awaitObligations(t, "emergency Echo:coming")[0].Emergency.Points[0][0] == 47 })

	for _, kind := range []string{"b-a-o-pan", "b-a-o-opn"} { // a TAK client uses one id for all its alerts
		alice.must(t, "DELETE /v1/objects/sos", nil, nil)
		echo.awaitObligations(t, "ended")
		wait.Until(t, "the alert of the end", func() bool { return echo.sees(t, "PUT /v1/watch", "ALL_CLEAR") })
		echo.wants(t, "not_found", answer, wire.NewEmergencyAnswer{Answer: "coming"})
		raise(kind, 46)
		alice.awaitObligations(t, "emergency")
		echo.awaitObligations(t, "emergency")
	}
}

func TestTrackerAlarmRaisesOneEmergency(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	report := "POST /v1/traccar/" + b.connect(wire.NewApp{App: "traccar"}).Token + "?id=1&alarm=sos"
	alice, echo := b.founder(), b.owner()
	old := time.Now().Add(-time.Hour).Truncate(time.Second)
	withFix := fmt.Sprintf("&lat=47&lon=7&timestamp=%d", old.Unix())
	for _, c := range []struct {
		name, query string
		lat         float64
		fix         time.Time
	}{{"no fix", "", 0, time.Time{}}, {"an old fix", withFix, 47, old}, {"the last fix", "", 47, old}} {
		b.phone("").must(t, report+c.query, nil, nil)
		first := alice.awaitObligations(t, "emergency")[0].Emergency
		if first.Label != "SOS Echo" || first.Points[0][0] != c.lat || !first.FixTime.Equal(c.fix) {
			t.Errorf("%s: got %+v, want SOS Echo at latitude %v as of %v", c.name, first, c.lat, c.fix)
		}
		b.phone("").must(t, report+c.query, nil, nil)
		if got := echo.objects(t); len(got) != 1 || got[first.ID].ID == "" {
			t.Errorf("%s: got %+v after a repetition, want only %s", c.name, got, first.ID)
		}
		echo.must(t, "DELETE /v1/objects/"+first.ID, nil, nil)
		alice.awaitObligations(t, "ended")
	}
}
