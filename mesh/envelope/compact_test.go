package envelope

import (
	"bytes"
	"crypto/subtle"
	"errors"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
)

func (n *node) sendAs(want Form, e EpochID, text string) (mail, Form) {
	n.world.t.Helper()
	d, err := n.Draft(e)
	if err != nil {
		n.world.t.Fatal(err)
	}
	in, h := textInner(n.world, text), header(d.Tag(), d.PurgeKey())
	in.Moment, in.TTL, in.FirstHops, in.Unsure = in.Sent, DefaultMaxDelay, 3, true
	payload, form, err := d.SealAs(want, h, in)
	if err != nil {
		n.world.t.Fatal(err)
	}
	return mail{d.Tag(), h, payload, d.Index(), d.PurgeKey(), text}, form
}

// asMember makes the next message of another member's chain, as a changed program could.
func (n *node) asMember(of *node, id EpochID, form Form, text string) mail {
	e := n.epochs.byID[id]
	c := e.member(e.roster.slot(of.self.Device))
	k, _ := c.mail.key.step()
	m := mail{tag: dayTag(e.tag, 0), header: []byte{1}, text: text}
	m.payload, _ = e.sealCompact(k, c.at(false, c.mail.next), n.self.Key, m.header, e.encodeCompact(textInner(n.world, text), form))
	return m
}

func TestAHundredBytesTake134(t *testing.T) {
	w := newWorld(t)
	alice, bob := w.node('a', 1), w.node('b', 1)
	e := alice.start(bob)
	w.pass(RefreshAge - time.Second) // when the time takes most
	noise, random := make([]byte, 100), rand.New(rand.NewPCG(1, 2))
	for i := range noise {
		noise[i] = byte(random.IntN(128))
	}
	for text, want := range map[string]Form{ // the model was not trained on these
		string(noise): FormUnsigned,
		"The second truck has a broken axle, so we are moving its load to the others and will be an hour late.":   FormCompact,
		"Two families are still in the houses behind the mill. Water is rising fast, we need a boat before night": FormCompact,
		"Patrol 2 at grid 4471 9038, three vehicles heading east on the river road, no weapons seen, will follow": FormCompact,
		"ALL TEAMS LEAVE THE LOWER SLOPE AT ONCE, THE WIND HAS TURNED AND THE FIRE IS COMING UP BEHIND THE ROAD":  FormCompact,
	} {
		m, form := alice.sendAs(want, e, text[:100])
		if o := bob.receive(m); len(m.payload) > 134 || form != want || o.Form != want || o.PurgeKey != m.purge {
			t.Errorf("%q: %d B in form %d", text, len(m.payload), o.Form)
		}
		bob.restart()
		bob.refuse(m, ErrDuplicate)
	}
	no, _ := alice.sendAs(FormUnsigned, e, "no")
	if yes, _ := alice.sendAs(FormUnsigned, e, "affirmative"); len(yes.payload) != len(no.payload) {
		t.Error("the length tells short answers apart")
	}
	if m, form := alice.sendAs(FormUnsigned, e, strings.Repeat("long ", 300)); form != FormStandard || bob.receive(m).Form != form {
		t.Errorf("a long text has form %d", form)
	}
}

func TestUnsignedOnlyBetweenTwoDevices(t *testing.T) {
	w := newWorld(t)
	alice, bob, tablet := w.node('a', 1), w.node('b', 1), w.node('b', 2)
	three := alice.start(bob, tablet)
	bob.refuse(tablet.asMember(alice, three, FormUnsigned, "forged"), ErrForged)
	bob.refuse(tablet.asMember(alice, three, FormCompact, "forged"), ErrForged)
	if m, _ := alice.sendAs(FormUnsigned, three, "real"); bob.receive(m).Form != FormCompact {
		t.Error("a text among three devices is not signed")
	}
	// The other device cannot make this one believe that it wrote something, or was copied.
	alice.refuse(bob.asMember(alice, alice.start(bob), FormUnsigned, "reflected"), ErrOwn)
	for name, e := range map[string]*epoch{
		"a room of two":           {op: Op{Kind: OpGroup}, roster: roster{{}, {}}},
		"a device and an archive": {op: Op{Kind: OpDirect}, roster: roster{{}, {Flags: MemberCompliance}}},
	} {
		payload, _ := e.sealCompact(key{1}, position{}, alice.self.Key, []byte{1}, e.encodeCompact(Inner{}, FormUnsigned))
		if _, err := e.openCompact(key{1}, position{}, []byte{1}, payload); !errors.Is(err, ErrForged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestEveryByteOfACompactMessageCounts(t *testing.T) {
	w := newWorld(t)
	alice, bob := w.node('a', 1), w.node('b', 1)
	e := alice.start(bob)
	for _, form := range []Form{FormCompact, FormUnsigned} {
		m, _ := alice.sendAs(form, e, "intact")
		before := bob.disk.state()
		for i := range m.payload {
			for _, p := range [][]byte{flip(m.payload, i), m.payload[:i]} {
				if _, err := bob.Open(m.tag, m.header, p); err == nil {
					t.Fatalf("byte %d of the payload does not count", i)
				}
			}
		}
		for i := range m.header {
			bob.refuse(mail{tag: m.tag, header: flip(m.header, i), payload: m.payload}, ErrForged)
		}
		if bob.disk.state() != before {
			t.Fatal("refused bytes changed the state")
		}
		bob.receive(m)
	}
}

func TestACompactKeyUsedTwiceRepeatsNoKeyStream(t *testing.T) {
	w := newWorld(t)
	alice, bob := w.node('a', 1), w.node('b', 1)
	e := alice.start(bob)
	first, second := alice.asMember(alice, e, FormUnsigned, "go north"), alice.asMember(alice, e, FormUnsigned, "go south")
	stream := func(m mail) []byte {
		b := alice.epochs.byID[e].encodeCompact(textInner(w, m.text), FormUnsigned)
		subtle.XORBytes(b, b, m.payload[compactPrefix:])
		return b[:16]
	}
	if bytes.Equal(stream(first), stream(second)) {
		t.Error("two texts have one key stream")
	}
	if bob.receive(first).Clone || !bob.receive(second).Clone {
		t.Error("the reader does not notice the copy")
	}
}

func TestEpochsLastLongerByRadio(t *testing.T) {
	w := newWorld(t)
	alice := w.node('a', 1)
	alice.self.ByRadio = func([]Member) bool { return true }
	alice.restart()
	id := alice.start(w.node('b', 1))
	for n, want := range map[uint32]bool{RefreshMessages: false, radioMessages: true} {
		alice.epochs.byID[id].member(0).live.next = n
		if info, _ := alice.Info(id); info.Due != want {
			t.Errorf("due after %d messages: %v", n, info.Due)
		}
	}
}

// vectorEpoch is the epoch of compact.json, as COMPACT.md describes it.
var vectorEpoch = &epoch{
	hash: opHash{1}, header: key{2}, op: Op{Kind: OpDirect, Sent: 1_800_000_000_000},
	roster: roster{{User: identity.UserID{5}, Device: identity.DeviceID{6}}, {User: identity.UserID{7}, Device: identity.DeviceID{8}}},
}

func compactSamples() []Inner {
	const sent = 1_800_000_060_000
	text := func(t content.Text) Inner {
		body, _ := t.Encode()
		return Inner{Type: typeText, Sent: sent, Moment: sent, TTL: DefaultMaxDelay, Body: body}
	}
	return []Inner{
		text(content.Text{Text: "The bridge at 4471 is open. Міст відкрито."}),
		text(content.Text{Text: "~^|"}),
		text(content.Text{Text: "all", Reply: &content.MessageName{Device: identity.DeviceID{6}, Sent: sent - 9000}, Mentions: []identity.UserID{{5}}, Ask: true, Again: sent - 1, ClientID: "id", Public: true}),
		text(content.Text{Text: "to one who has left", Reply: &content.MessageName{Device: identity.DeviceID{9}, Sent: 1}}),
		{Type: 23, Sent: sent - 70_000, Ahead: 5000, Moment: sent, Unsure: true, FirstHops: 2, TTL: 5 * time.Minute, Burn: 61 * time.Second, Body: []byte{1, 0}, Beside: []byte{3}},
		{Type: 300, Sent: math.MaxUint64, TTL: maxSeconds * time.Second, Body: []byte{0}},
	}
}

type compactVector struct {
	Index    uint32 `json:"index"`
	Standard bin    `json:"standard_fields"`
	Fields   bin    `json:"fields"`
	Payload  bin    `json:"payload"`
}

func TestCompactVectors(t *testing.T) {
	e, signer, h := vectorEpoch, identity.PrivateKeyFromSeed([32]byte{4}), []byte("header")
	var made, stored []compactVector
	for i, in := range compactSamples() {
		at, form := position{1, uint32(i) | uint32(i/4)*liveBit}, FormCompact+Form(i%2)
		v := compactVector{Index: at.index, Fields: e.encodeCompact(in, form)}
		v.Standard, _ = encodeInner(in, PadOff)
		v.Payload, _ = e.sealCompact(key{3}, at, signer, h, v.Fields)
		made = append(made, v)
		found, _ := e.binding().locate(v.Payload)
		u, _ := e.openCompact(key{3}, at, h, v.Payload)
		if got, err := e.parseCompact(u.fields); err != nil || !reflect.DeepEqual(got, in) || found != (position{compactSlot | 1, at.index}) {
			t.Errorf("%d at %v: %+v, %v", i, found, got, err)
		}
	}
	if loadVectors(t, "compact.json", &stored, func() { stored = made }); !reflect.DeepEqual(made, stored) {
		t.Errorf("the wire format has changed:\n got %x\nwant %x", made, stored)
	}
}

func TestOddCompactFieldsAreRefused(t *testing.T) {
	for start, want := range map[string]error{
		"\xc0":                         ErrUnsupported, // a later model
		"\x60\x00\x00\x80\x08":         ErrUnsupported, // a later option
		"\x50":                         ErrMalformed,   // padding of length 0
		"\x40\x00\x00\xff":             ErrMalformed,   // not UTF-8
		"\x60\x00\x00\x08\x02":         ErrMalformed,   // a reply to slot 2
		"\x60\x00\x00\x20\x7f":         ErrMalformed,   // a length beyond the end
		"\x40\x00\xff\xff\xff\xff\x0f": ErrMalformed,   // too many days
	} {
		if _, err := vectorEpoch.parseCompact(append([]byte(start), make([]byte, minCompactFields)...)); !errors.Is(err, want) {
			t.Errorf("%x: %v, want %v", start, err, want)
		}
	}
}

func FuzzCompactFields(f *testing.F) {
	e := vectorEpoch
	for _, in := range compactSamples() {
		f.Add(e.encodeCompact(in, FormCompact))
	}
	f.Fuzz(func(t *testing.T, fields []byte) {
		in, err := e.parseCompact(fields)
		if err != nil || !fitsCompact(in) {
			return
		}
		if again, err := e.parseCompact(e.encodeCompact(in, FormCompact)); err != nil || !reflect.DeepEqual(again, in) {
			t.Errorf("%+v came back as %+v, %v", in, again, err)
		}
	})
}
