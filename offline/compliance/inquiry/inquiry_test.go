package inquiry

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/compliance"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func minute(n int) time.Time { return time.Date(2026, 1, 2, 10, n, 0, 0, time.UTC) }

func who(names ...string) (people []compliance.Person) {
	for _, n := range names {
		people = append(people, compliance.Person{ID: "id" + n, Name: n})
	}
	return people
}

// said is a text at a minute, which is its id too: to a person, or in a room whose id begins with G.
func said(at int, from, to, text string) *compliance.Record {
	r := &compliance.Record{MessageID: fmt.Sprint("m", at), MsgType: compliance.TypeText, Message: text, Sender: from, VGroupID: to, Outrider: &compliance.Extensions{From: "id" + from}}
	if to[0] != 'G' {
		r.Receiver, r.Outrider.To, r.VGroupID = to, "id"+to, min(from, to)+max(from, to)
	}
	r.SetTime(minute(at))
	return r
}

func with(r *compliance.Record, change func(*compliance.Record)) *compliance.Record {
	change(r)
	return r
}

func control(at int, from, room string, kind compliance.MsgType, c compliance.Control) *compliance.Record {
	return with(said(at, from, room, ""), func(r *compliance.Record) { r.MsgType, r.Control = kind, &c })
}

func notary(t testing.TB, seed byte) *compliance.Notary {
	n, err := compliance.NewNotary(identity.UserID{7}, identity.PrivateKeyFromSeed([32]byte{seed}))
	must(t, err)
	return n
}

func write(t *testing.T, o compliance.Options, b compliance.Book, records ...*compliance.Record) {
	t.Helper()
	j, err := compliance.OpenBook(o, b)
	must(t, err)
	must(t, j.Append(records...))
	must(t, j.Close())
}

// convoy is a morning in which haas is removed from a room, of which okafor hears late.
func convoy(t *testing.T) (compliance.Options, *compliance.Journal, *Cast) {
	o := compliance.Options{Dir: t.TempDir()}
	j, err := compliance.Open(o)
	must(t, err)
	t.Cleanup(func() { j.Close() })
	must(t, j.Append(
		control(1, "mora", "G1", compliance.TypeCreateRoom, compliance.Control{Title: new("Convoy"), Members: []string{"haas", "mora", "okafor"}}),
		said(2, "mora", "G1", "Fuel at the bridge"),
		said(3, "mora", "haas", "GRÜSSE, refuelled"),
		with(said(5, "okafor", "G1", "cut off"), func(r *compliance.Record) { r.Outrider.Audience = "three" }),
		said(6, "mora", "G1", "without haas"),
		control(4, "mora", "G1", compliance.TypeMembers, compliance.Control{DeletedUsers: []string{"haas"}, AddedUsers: []string{"berg"}}), // comes late
		control(7, "mora", "G1", compliance.TypeRoomSettings, compliance.Control{Title: new("Column")}),
		control(8, "mora", "G1", compliance.TypeAttributes, compliance.Control{Attributes: []compliance.Attribute{{IsStarred: true, MsgID: "m2"}}}),
		control(9, "berg", "G2", compliance.TypeCreateRoom, compliance.Control{Title: new("Gone"), Members: []string{"berg", "okafor"}}),
		control(10, "berg", "G2", compliance.TypeDeleteRoom, compliance.Control{}),
		said(11, "berg", "okafor", "fuel is low"),
		said(12, "okafor", "berg", "last"),
	))
	write(t, o, compliance.Network, compliance.NewEvent(minute(5), "", compliance.Event{Kind: compliance.EventAudience, Subject: "three", People: who("haas", "mora", "okafor")}))
	c, err := QuickCast(o)
	must(t, err)
	return o, j, c
}

func ids(t *testing.T, from Records, wants func(*compliance.Record) bool) string {
	var out []string
	must(t, from(func(_ []byte, r *compliance.Record) error {
		if wants(r) {
			out = append(out, r.MessageID[1:])
		}
		return nil
	}))
	return strings.Join(out, " ")
}

func all(*compliance.Record) bool { return true }

func TestSearchByPersonWordTimeAndConversation(t *testing.T) {
	o, _, c := convoy(t)
	must(t, o.Index())
	for _, k := range []struct {
		q    Query
		want string
	}{
		{Query{Words: []string{"FUEL"}}, "2 3 11"},
		{Query{Words: []string{"gruße"}}, "3"},
		{Query{Words: []string{"brídge ｆｕｅｌ"}}, "2"},
		{Query{Words: []string{"fuel", "bridge"}}, "2"},
		{Query{Words: []string{"gru\u0308sse"}}, "3"},
		{Query{People: []string{"Haas"}}, "1 2 3 5 4"},
		{Query{People: []string{"idhaas"}}, "1 2 3 5 4"},
		{Query{People: []string{"berg"}, Until: minute(10)}, "5 6 4 7 9"},
		{Query{People: []string{"nobody"}}, ""},
		{Query{Conversations: []string{"convoy"}, From: minute(6)}, "6 7 8"},
		{Query{Conversations: []string{"Column"}, Until: minute(3)}, "1 2"},
		{Query{Conversations: []string{"g2"}}, "9 10"},
		{Query{Conversations: []string{"okafor + berg", "haas+mora"}}, "3 11 12"},
		{Query{Conversations: []string{"okafor+mora"}}, ""},
	} {
		search := func(each func([]byte, *compliance.Record) error) error {
			_, err := c.Search(o, k.q, 0, each)
			return err
		}
		if quick, slow := ids(t, search, all), ids(t, o.Each, c.Filter(k.q).Wants); quick != k.want || slow != k.want {
			t.Errorf("%+v: by the index %q, without %q, want %q", k.q, quick, slow, k.want)
		}
	}
	for most, want := range map[int]bool{11: true, 12: false} {
		if more, err := c.Search(o, Query{}, most, func([]byte, *compliance.Record) error { return nil }); err != nil || more != want {
			t.Errorf("at most %d: more %v, %v", most, more, err)
		}
	}
}

func read(at int, by, of, original string) *compliance.Record {
	return with(compliance.NewEvent(minute(at), "", compliance.Event{Kind: compliance.EventRead, Subject: of}, by), func(r *compliance.Record) {
		r.Sender, r.VGroupID, r.Outrider.Original = by, "G1", original
	})
}

func TestWhoCouldSeeAMessageAtItsMoment(t *testing.T) {
	o, _, c := convoy(t)
	write(t, o, compliance.Reads, read(3, "haas", "m2", ""), read(7, "berg", "m6", ""))
	for name, want := range map[string]string{
		"2":  "Convoy: haas mora okafor; read haas; later m8",
		"m3": "haas and mora: haas mora",
		"m5": "Convoy: berg haas(no member) mora okafor",
		"m6": "Convoy: berg mora okafor; read berg",
		"m8": "Column: mora(no member)", // a star is its giver's alone
	} {
		s, err := c.Story(o, name)
		must(t, err)
		got := s.Where + ":"
		for _, w := range s.Witnesses {
			if got += " " + w.Name; !w.Member {
				got += "(no member)"
			}
		}
		for _, r := range s.Reads {
			got += "; read " + r.Sender
		}
		for _, r := range s.Later {
			got += "; later " + r.MessageID
		}
		if got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
	if _, err := c.Story(o, "99"); err != ErrNoRecord {
		t.Error(err)
	}
}

func TestHoldWinsOverRetention(t *testing.T) {
	for held, want := range map[string]string{
		"":            "1 4 7 12", // the room goes on, and the newest stays
		"haas":        "1 2 3 5 4 7 12",
		"Gone":        "1 4 7 9 10 12",
		"berg+okafor": "1 4 7 11 12",
	} {
		o, j, c := convoy(t)
		p, err := c.Retention(o.Each, minute(30), strings.Fields(held))
		must(t, err)
		_, err = j.Prune(p, notary(t, 1).Sign)
		must(t, err)
		rep, err := compliance.Verify(o, nil, nil)
		if got := ids(t, o.Each, all); got != want || err != nil || !rep.Sound() {
			t.Errorf("held %q: %s stay, want %s; %v %v", held, got, want, rep.Findings, err)
		}
	}
}

func TestOnlyTheReadersKeyEndsAHold(t *testing.T) {
	o := compliance.Options{Dir: t.TempDir()}
	acts, err := compliance.OpenBook(o, compliance.Acts)
	must(t, err)
	defer acts.Close()
	var reader compliance.Signer
	do := func(kind, of, why string, key byte) {
		must(t, acts.Append(compliance.NewEvent(minute(1), "", compliance.Event{Kind: kind, Subject: of, Facts: map[string]string{"why": why}}, fmt.Sprint(acts.Head().N))))
		if key == 0 {
			return
		}
		line, err := notary(t, key).Sign(acts.Unsigned())
		must(t, err)
		must(t, acts.Seal(line))
		if p, err := compliance.ReadProof(line); err == nil && key == 1 {
			reader = p.By
		}
	}
	do(compliance.ActHold, "mora", "a", 1)
	do(compliance.ActHold, "mora", "b", 1)
	do(compliance.ActHold, "haas", "", 1)
	do(compliance.ActRelease, "MORA", "a", 1)
	do(compliance.ActRelease, "mora", "b", 2) // by another key
	do(compliance.ActRelease, "haas", "", 0)  // by who can write the folder,
	do(compliance.ActLook, "", "", 1)         // and covered by the next signature
	holds, err := Holds(o, reader)
	if want := []Hold{{Of: "mora", Why: "b", Since: minute(1)}, {Of: "haas", Since: minute(1)}}; err != nil || !slices.Equal(holds, want) {
		t.Errorf("%+v, %v", holds, err)
	}
}

func TestArchiveSaysWhatItLacks(t *testing.T) {
	o, j, c := convoy(t)
	codes := func() string {
		list, err := c.Lacks(o)
		must(t, err)
		var out []string
		for _, l := range list {
			out = append(out, l.Code+map[bool]string{false: "!"}[l.Note])
		}
		return strings.Join(out, " ")
	}
	if got := codes(); got != "logbook" {
		t.Errorf("without acts: %s", got)
	}
	event := func(at int, kind, subject string, facts ...string) *compliance.Record {
		e := compliance.Event{Kind: kind, Subject: subject, Facts: map[string]string{}}
		for pair := range slices.Chunk(facts, 2) {
			e.Facts[pair[0]] = pair[1]
		}
		return compliance.NewEvent(minute(at), "", e, fmt.Sprint(at))
	}
	write(t, o, compliance.Acts, event(0, compliance.ActStart, "", "node", "a", "records", "0"), event(20, compliance.ActStop, ""),
		event(21, compliance.ActStart, "", "node", "a"), event(22, compliance.ActStart, "", "node", "b"), event(40, compliance.ActStop, ""))
	write(t, o, compliance.Network, event(1, compliance.EventPolicy, "default", "version", "3", "reader", "keeper"),
		event(23, compliance.EventPolicy, "default", "version", "4", "reader", "keeper"), event(24, compliance.EventPolicy, "default", "version", "6", "reader", "keeper"),
		event(25, compliance.EventGap, "a", "missing", "2"), event(26, compliance.EventGap, "a", "missing", "0"), event(27, compliance.EventGap, "b", "missing", "1"),
		event(33, compliance.EventGap, "c", "missing", "1", "unopened", "c"), event(34, compliance.EventGap, "c", "missing", "0"), event(35, compliance.EventGap, "d", "missing", "1", "unopened", "d"))
	write(t, o, compliance.Reads, read(28, "haas", "m2", "missing"), read(29, "haas", "never", "missing"), read(30, "berg", "never", "missing"))
	must(t, j.Append(with(said(31, "mora", "haas", ""), func(r *compliance.Record) { r.Outrider.File = "missing" }),
		with(said(32, "mora", "haas", ""), func(r *compliance.Record) { r.Outrider.Original = "missing" }),
		with(said(36, "mora", "haas", ""), func(r *compliance.Record) { r.Outrider.OldKey = "invalid_on_arrival" })))
	if got, want := codes(), "start moved policy! gap message! file! original! unopened! old_key pause"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
