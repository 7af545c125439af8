package users

import (
	"slices"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// withGateways makes B and C the TAK gateways of A, and returns A.
func (q *squad) withGateways() *device {
	a := q.one("A")
	a.node.rule(a.user, chat.Policy{TAKGateways: q.one("B").user.id.String() + "," + q.one("C").user.id.String()})
	return a
}

func TestATextThatTwoGatewaysForwardIsShownOnce(t *testing.T) {
	inNetwork(t, 4, func(t *testing.T, q *squad) {
		a := q.withGateways()
		q.create(false, "BCD")
		q.settle()
		forward := func(by, text, id string) (direct chat.Message) {
			for _, to := range []identity.Conversation{q.in, with(a.user.id)} {
				direct = q.one(by).send(chat.Draft{To: to, Text: text, ClientID: id})
			}
			q.settle()
			q.rest(time.Minute)
			return direct
		}
		forward("D", "go", "1") // no gateway
		forward("B", "go", "1")
		repeat := forward("C", "go", "1")
		forward("C", "go", "2")
		forward("C", "stop", "1")
		a.wantTexts(q.one("B").user, "go")
		a.wantTexts(q.one("C").user, "go", "stop")
		q.one("C").wantState(repeat.ID, chat.StateDelivered)
		if got := slices.DeleteFunc(texts(a.list(q.in)), func(s string) bool { return s != "go" }); len(got) != 3 {
			t.Errorf("the room has %q, want one each from B, C and D", got)
		}
	})
}

func TestAMessageForATAKServerSaysThatOnlyTheGatewayHasIt(t *testing.T) {
	inNetwork(t, 4, func(t *testing.T, q *squad) {
		a, gateway := q.withGateways(), q.one("B")
		want := func(m chat.Message, atGateway bool) {
			t.Helper()
			for range 2 {
				q.settle()
				q.rest(10 * time.Minute)
			}
			if got := a.wantState(m.ID, chat.StateDelivered).Reason.Code; (got == "at_gateway") != atGateway {
				t.Errorf("got the reason %q, want at_gateway: %v", got, atGateway)
			}
		}
		want(a.text(q.one("D").user, "[COMMAND] report"), false)
		m := a.text(gateway.user, "[COMMAND] report")
		want(m, true)
		if got := must(a.session().Why(t.Context(), m.ID)).Summary.Code; got != "state_at_gateway" {
			t.Errorf("got the summary %q, want state_at_gateway", got)
		}
		a.node.rule(a.user, chat.Policy{})
		want(m, true)
		q.ok(gateway.session().Fetched(t.Context(), []chat.MessageID{gateway.with(a.user)[0].ID}))
		want(m, false)
	})
}
