package tak

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"outrider/atak"
	"outrider/atak/cot"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/config"
)

// A user is locked when neither page nor bridge needs the keys.
func TestUnlocks(t *testing.T) {
	var locked int
	h := NewUnlocks(func(identity.UserID) { locked++ })
	user := identity.UserID{1}
	open := func() (*users.Session, error) { return nil, nil }
	take := func() {
		if _, err := h.acquire(user, open); err != nil {
			t.Fatal(err)
		}
	}
	page := countedChat{unlocks: h}
	take()
	take()
	h.release(user)
	h.heldByAPI[user] = true
	h.release(user)
	if locked != 0 {
		t.Error("locked while the page has a session")
	}
	take()
	page.Lock(user)
	if locked != 0 {
		t.Error("locked while the bridge has a client")
	}
	h.release(user)
	if locked != 1 || len(h.tak) != 0 || len(h.heldByAPI) != 0 {
		t.Errorf("locked %d times, %+v", locked, h)
	}
	if _, err := h.acquire(user, func() (*users.Session, error) { return nil, chat.ErrBusy }); !errors.Is(err, chat.ErrBusy) || len(h.tak) != 0 {
		t.Error("a failed unlocking holds")
	}
	page.Lock(user)
	if locked != 2 {
		t.Error("not locked by the page alone")
	}
}

// What a device says of its position is what the other node's client gets.
func TestPositionSurvivesTheMapping(t *testing.T) {
	at := time.UnixMilli(1_700_000_000_000)
	in := atak.Position{Lat: 1, Lon: 2, HAE: 3.25, CE: 4, Course: 90, Speed: 1.5, Time: at, Span: 75 * time.Second, How: "m-g", Callsign: "VIPER-2"}
	back := func(l chat.Location) atak.Position {
		return messageOf(chat.Message{Type: chat.TypeLocation, Location: &l, Sent: at.Add(time.Second)}).Position
	}
	if got := back(locationOf(in)); got != in {
		t.Errorf("%+v became %+v", in, got)
	}
	in = atak.Position{HAE: cot.Unknown, CE: cot.Unknown, Course: -1, Speed: -1, Time: at, How: "h-e"}
	if got := back(locationOf(in)); got != in {
		t.Errorf("%+v became %+v", in, got)
	}
	l := locationOf(atak.Position{HAE: cot.Unknown, CE: 1e12, Course: -1, Speed: -1, How: "x", Callsign: strings.Repeat("é", 64) + "\n"})
	if l.Fix.Source != chat.SourceUnknown || !math.IsNaN(l.Fix.AltitudeM) || len(l.Fix.Callsign) > chat.MaxCallsign || l.AccuracyM != 0 { // a million metres and more are unknown
		t.Errorf("%+v %+v", l, l.Fix)
	}
	ahead := chat.Location{Live: true, Fix: &chat.Fix{At: at.Add(time.Hour), AltitudeM: math.NaN(), CourseDeg: math.NaN(), SpeedMS: math.NaN()}}
	if got := back(ahead); !got.Time.Equal(at.Add(time.Second)) {
		t.Errorf("a fix of the future: %v", got.Time)
	}
}

// What a policy forbids or withholds is told in the bridge's words.
func TestPolicyForTheBridge(t *testing.T) {
	refused := (&account{}).failed(fmt.Errorf("chat: send: %w", &chat.PolicyError{Group: "convoy", Type: chat.TypeLocation}))
	var rule *atak.Forbidden
	if !errors.As(refused, &rule) || rule.Rule != "the policy of group convoy forbids sharing positions" {
		t.Errorf("a refusal is %v", refused)
	}
	if other := errors.New("another fault"); (&account{}).failed(other) != other {
		t.Error("another fault is taken for a rule")
	}
	for kind, want := range map[chat.Type]atak.Kind{chat.TypeFile: atak.Package, chat.TypeLocation: atak.Place} {
		m := chat.Message{Type: kind, Withheld: "convoy", Reason: chat.Reason{Code: "withheld", Text: "withheld by the policy of group convoy"}, Unread: true}
		if got := messageOf(m); got.Kind != want || got.Withheld != m.Reason.Text {
			t.Errorf("%v is %+v", kind, got)
		}
		m.Out = true // here it is the other's policy, and the state of what was sent says it
		if got := messageOf(m); got.Withheld != "" {
			t.Errorf("sent: %+v", got)
		}
	}
}

// Without a wish, clients are told of the best address they can be told of.
func TestHostOfAPackage(t *testing.T) {
	b := &Bridge{node: Deps{Settings: config.Default()}}
	b.node.Settings.ATAK.Listen = "0.0.0.0:23114"
	for _, c := range []struct {
		hosts []string
		want  string
	}{
		{[]string{"2001:db8::1", "192.0.2.9"}, "192.0.2.9"},
		{[]string{"2001:db8::1"}, ""},
	} {
		b.node.Hosts = func() []string { return c.hosts }
		got, err := b.clientHost("")
		if got != c.want || (err == nil) != (c.want != "") || err != nil && !(errors.Is(err, chat.ErrInvalid) && strings.Contains(err.Error(), "--address")) {
			t.Errorf("of %v: %q, %v", c.hosts, got, err)
		}
	}
	if got, err := b.clientHost("::1"); got != "" || !errors.Is(err, chat.ErrInvalid) || !strings.Contains(err.Error(), "IPv6") {
		t.Errorf("::1: %q, %v", got, err)
	}
}

// What kind a position is for the bridge: live ones move, others stand until
// their message ends.
func TestKindsOfPositions(t *testing.T) {
	at := time.UnixMilli(1_700_000_000_000)
	m := chat.Message{
		ID: chat.MessageID{1}, Type: chat.TypeLocation, From: chat.Person{ID: identity.UserID{2}, Name: "Alice"}, Sent: at, Expires: at.Add(time.Hour),
		Location: &chat.Location{Lat: 1, Lon: 2, Note: "n", Fix: &chat.Fix{AltitudeM: math.NaN(), CourseDeg: math.NaN(), SpeedMS: math.NaN(), Source: chat.SourceEntered}},
	}
	got := messageOf(m)
	if got.Kind != atak.Mark || got.Gone || !got.Expires.Equal(m.Expires) || got.Position.Lat != 1 || got.Position.Note != "n" || got.Position.How != "h-e" {
		t.Errorf("sent once: %+v", got)
	}
	m.Location.Live = true
	if got := messageOf(m); got.Kind != atak.Place {
		t.Errorf("live: %+v", got)
	}
	m.Location, m.State = nil, chat.StateRecalled
	if got := messageOf(m); got.Kind != atak.Mark || !got.Gone {
		t.Errorf("recalled: %+v", got)
	}
	m.State = chat.StateDelivered // its time is over, the sweep has not come by
	if got := messageOf(m); got.Kind != 0 {
		t.Errorf("without content: %+v", got)
	}
}

// The newest position of a person is the one that came last in a conversation: their
// clock may have been ahead before.
func TestNewestPosition(t *testing.T) {
	at := time.UnixMilli(1_700_000_000_000)
	said := func(in identity.Conversation, lat float64, sent time.Time) chat.Message {
		return chat.Message{In: in, From: chat.Person{ID: identity.UserID{2}}, Type: chat.TypeLocation, Sent: sent, Location: &chat.Location{Lat: lat, Live: true}}
	}
	var p places
	direct, group := identity.With(identity.UserID{2}), identity.Conversation{Kind: "g", ID: [16]byte{1}}
	for _, m := range []chat.Message{said(direct, 1, at), said(direct, 2, at.AddDate(1, 0, 0))} { // newest first
		p.add(m)
	}
	if len(p.live) != 1 || p.live[0].Position.Lat != 1 {
		t.Errorf("in one conversation: %+v", p.live)
	}
	p.add(said(group, 3, at.Add(time.Minute)))
	if len(p.live) != 1 || p.live[0].Position.Lat != 3 {
		t.Errorf("later in another one: %+v", p.live)
	}
	p.add(said(identity.Conversation{Kind: "g", ID: [16]byte{2}}, 4, at))
	if len(p.live) != 1 || p.live[0].Position.Lat != 3 {
		t.Errorf("earlier in a third: %+v", p.live)
	}
}

func TestMarkerOfAnEndedKeyCarriesItsWarning(t *testing.T) {
	m := chat.Message{Type: chat.TypeLocation, Location: &chat.Location{Note: "meet here"}, Reason: chat.Reason{Code: "unverified", Text: "unverified"}}
	if got := messageOf(m).Position.Note; got != "[unverified] meet here" {
		t.Errorf("the remarks are %q", got)
	}
}

func TestALateTextSaysItsAge(t *testing.T) {
	now := time.Now()
	for want, m := range map[string]chat.Message{
		"":                           {Sent: now.Add(-time.Minute)},
		"written 7 min ago":          {Sent: now.Add(-7 * time.Minute)},
		"may be old: dated 10 h ago": {Sent: now, MayBeOld: true, Dated: now.Add(-10 * time.Hour)},
		"overdue: dated 10 h ago":    {Sent: now, MayBeOld: true, Dated: now.Add(-10 * time.Hour), Overdue: true},
	} {
		m.Type = chat.TypeText
		if got := agedMessageOf(m, now).AgeNote; got != want {
			t.Errorf("note = %q, want %q", got, want)
		}
	}
}
