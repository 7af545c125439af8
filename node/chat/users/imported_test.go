package users

import (
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/items"
)

// importAlert sends an alert as a gateway does.
func (d *device) importAlert(in identity.Conversation, unconfirmed bool) chat.Item {
	now := time.Now().UTC().Truncate(time.Millisecond)
	e := cot.Event{UID: "911", Type: "b-a-o-tbl", How: "h-e", Time: now, Start: now, Stale: now, Detail: []cot.Element{cot.E("contact", "callsign", "HQ")}}
	body := must(object.Pack(object.WithMark(e, "hq", unconfirmed)))
	return must(d.tryItem(chat.ItemDraft{To: in, Key: e.UID, Body: body, Personal: true, Precedence: bundle.Flash, TTL: object.AlertLife}))
}

// wantAlert checks the label of the active alert on the map and among the personal items. An empty one means none.
func (q *squad) wantAlert(at, want string) {
	q.t.Helper()
	for _, d := range q.who(at) {
		for view, list := range map[string][]chat.Item{"map": d.items(object.Space), "personal items": must(d.session().PersonalItems(q.t.Context()))} {
			got := ""
			for _, i := range list {
				if i.Space == object.Space && !i.Deleted {
					got = new(must(object.Unpack(i.Key, i.Body))).Callsign()
				}
			}
			if got != want {
				q.t.Errorf("%s, %s: the alert is %q, want %q", d.user.name, view, got, want)
			}
		}
	}
}

func (n *node) lastAnnouncedLabel() (label string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, u := range n.updates {
		if u.Kind == chat.UpdateItem {
			label = new(must(object.Unpack(u.Item.Key, u.Item.Body))).Callsign()
		}
	}
	return label
}

func TestAnImportedEmergencyExpiresForOneWhoCannotCloseIt(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, q *squad) {
		q.create(true, "BC")
		q.settle()
		q.one("A").importAlert(q.in, false)
		q.settle()
		q.do("A", q.remove("C"))
		q.settle()
		q.rest(object.AlertLife - time.Hour)
		q.wantAlert("BC", "UNCONFIRMED HQ")
		q.rest(2 * time.Hour)
		q.wantAlert("B", "UNCONFIRMED HQ")
		q.wantAlert("C", "")
	})
}

func TestAnImportedEmergencyOutlastsItsGatewayUntilItIsClosed(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, q *squad) {
		gateway, b := q.one("A"), q.one("B")
		gateway.importAlert(toAll, false)
		q.settle()
		q.rest(object.RenewInterval)
		gateway.importAlert(toAll, false)
		q.settle()
		q.rest(object.RenewDeadline - time.Minute)
		q.wantAlert("BC", "HQ")
		q.rest(3 * time.Minute)
		if got, want := b.node.lastAnnouncedLabel(), "UNCONFIRMED HQ"; got != want {
			t.Errorf("clients were last told of %q, want %q", got, want)
		}
		q.wantAlert("BC", "UNCONFIRMED HQ")

		b.node.restart0(t)
		b.unlock()
		q.rest(object.AlertLife)
		q.wantAlert("BC", "UNCONFIRMED HQ")

		must(b.tryItem(items.Closing(b.items(object.Space)[0])))
		q.among("BC")
		q.wantAlert("BC", "")
		q.rest(time.Hour)
		q.wantAlert("BC", "")

		gateway.importAlert(toAll, false) // the server still has it
		q.settle()
		q.wantAlert("BC", "HQ")
	})
}

func TestOnlyAnUnconfirmedEmergencyCanBeClosed(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, q *squad) {
		gateway, b := q.one("A"), q.one("B")
		confirmed := gateway.importAlert(toAll, false)
		q.settle()
		must(b.tryItem(items.Closing(confirmed)))
		q.settle()
		q.wantAlert("BC", "HQ")

		marked := gateway.importAlert(toAll, true)
		q.settle()
		q.wantAlert("BC", "UNCONFIRMED HQ")
		must(b.tryItem(items.Closing(marked)))
		q.settle()
		q.wantAlert("BC", "")
		q.wantAlert("A", "UNCONFIRMED HQ") // so that it can end it for earlier releases
	})
}

func TestAnImportedEmergencyKeepsItsAge(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, q *squad) {
		sent := q.one("A").importAlert(toAll, false)
		q.settle()
		for range 3 {
			if got := q.one("B").items(object.Space)[0].Changed; got.Sub(sent.Changed).Abs() > time.Minute {
				t.Errorf("it was changed at %v, want %v", got, sent.Changed)
			}
			q.rest(object.RenewDeadline)
		}
	})
}

func TestAnEarlyClosingNeverTakesEffect(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, q *squad) {
		closing := items.Closing(q.one("A").importAlert(toAll, false))
		q.settle()
		must(q.one("B").tryItem(closing))
		q.settle()
		q.rest(object.RenewDeadline + time.Hour)
		q.wantAlert("BC", "UNCONFIRMED HQ")

		must(q.one("B").tryItem(closing))
		q.settle()
		q.wantAlert("BC", "")
	})
}

func TestAClosingReachesANodeThatMissedARenewal(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, q *squad) {
		gateway := q.one("A")
		renewed := gateway.importAlert(toAll, false)
		renewed.Version += uint64(object.RenewInterval.Milliseconds()) // which C never gets
		q.settle()
		q.rest(object.RenewInterval + object.RenewDeadline)
		q.wantAlert("C", "UNCONFIRMED HQ")
		must(q.one("B").tryItem(items.Closing(renewed)))
		q.settle()
		q.wantAlert("C", "")
	})
}

func TestAWithheldImportedEmergencyExpires(t *testing.T) {
	for withheldFor, want := range map[time.Duration]string{object.AlertLife - time.Hour: "UNCONFIRMED HQ", object.AlertLife + time.Hour: ""} {
		inNetwork(t, 2, func(t *testing.T, q *squad) {
			gateway, b := q.one("A"), q.one("B")
			b.node.rule(gateway.user, chat.Policy{NoLocation: "scouts"})
			gateway.importAlert(toAll, false)
			q.settle()
			q.wantAlert("B", "")
			q.rest(withheldFor)
			b.node.rule(gateway.user, chat.Policy{})
			q.settle()
			q.wantAlert("B", want)
		})
	}
}
