package reportstate

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/base/reportstep"
	"outrider/node/internal/messaging/fieldreport"
)

const medevac = "MEDEVAC REPORT\n1. Location: 32U PU 91610 34780\n3. Patients: 1 urgent\nTime: 041530Z MAR 26"

var start = time.Date(2026, 3, 4, 15, 30, 0, 0, time.UTC)

func user(n int) chat.Person {
	return chat.Person{ID: identity.UserID{byte(n + 1)}, Name: fmt.Sprint("user", n)}
}

func view(m chat.Message) wire.Message { return wire.Message{Report: fieldreport.Of(m)} }

// request is the MEDEVAC of user 0.
func request() chat.Message {
	return chat.Message{ID: chat.MessageID{0xff}, From: user(0), Text: medevac, Precedence: bundle.Flash, Sent: start, Expires: start.Add(7 * OpenFor)}
}

// entryAt returns the first entry as a user sees it who has the given texts.
func entryAt(n int, now time.Time, texts ...chat.Message) *Entry {
	texts = slices.Clone(texts)
	for i := range texts {
		texts[i].Out = texts[i].From.ID == user(n).ID
	}
	e := collect(nil, texts, view).Entries[0]
	e.settle(user(n).ID, now)
	return e
}

// stepBy returns the text by which a user who has the given texts adds a step.
func stepBy(n int, kind string, texts ...chat.Message) chat.Message {
	s := entryAt(n, start, texts...).log.next(kind)
	s.Form, s.From = "MEDEVAC", user(0).Name
	m := chat.Message{From: user(n), Text: s.Text(start), Sent: start}
	copy(m.ID[:], fmt.Sprint(s.ID, n, len(texts)))
	m.Quote = &chat.Quote{ID: request().ID}
	return m
}

func (e *Entry) outcome() string {
	return e.State + " " + names(slices.Concat(e.Takers, e.EndedBy))
}

// A unit is a few users who add steps while they hear only some of each other's.
type unit struct {
	*rand.Rand
	steps  []chat.Message
	kinds  []string
	has    []map[int]bool // for each user, indexes into steps
	undone map[int]bool   // the steps that somebody knowingly overrode
}

// textsOf returns a user's texts in a random order and with wrong clocks.
func (u *unit) textsOf(n int) []chat.Message {
	texts := []chat.Message{request()}
	for _, i := range slices.Sorted(maps.Keys(u.has[n])) {
		m := u.steps[i]
		m.Sent = start.Add(time.Duration(u.IntN(7200)-3600) * time.Second)
		texts = append(texts, m)
	}
	u.Shuffle(len(texts), func(a, b int) { texts[a], texts[b] = texts[b], texts[a] })
	return texts
}

func (u *unit) act(t *testing.T, n int) {
	before := entryAt(n, start, u.textsOf(n)...)
	kind := before.Next[u.IntN(len(before.Next))]
	for i := range u.has[n] {
		joins := kind == Taken && before.State == Taken && u.kinds[i] == Taken
		u.undone[i] = u.undone[i] || !joins
	}
	u.steps, u.kinds = append(u.steps, stepBy(n, kind, u.textsOf(n)...)), append(u.kinds, kind)
	u.has[n][len(u.steps)-1] = true

	want := kind
	if kind == reportstep.Reopened {
		want = Open
	}
	after := entryAt(n, start, u.textsOf(n)...)
	if after.State != want {
		t.Fatalf("after user %d added %q, it is %q there, want %q", n, kind, after.State, want)
	}
	if kind == Taken && len(after.Takers) != len(before.Takers)+1 {
		t.Fatalf("user %d joined %v, and the takers are %v", n, before.Takers, after.Takers)
	}
}

// wanted derives the outcome from what each user knew when acting, without the texts.
func (u *unit) wanted() string {
	by := map[string][]chat.Person{}
	for i, m := range u.steps {
		if !u.undone[i] {
			by[u.kinds[i]] = append(by[u.kinds[i]], m.From)
		}
	}
	if by[reportstep.Reopened] != nil {
		by[Done], by[Cancelled] = nil, nil
	}
	for _, kind := range []string{Done, Cancelled, Taken} {
		if by[kind] != nil {
			return kind + " " + names(persons(by[kind]))
		}
	}
	return Open + " "
}

func TestStatesConvergeAfterAnyPartition(t *testing.T) {
	seeds := 2000
	if testing.Short() {
		seeds = 200
	}
	seen := map[string]int{}
	for seed := range seeds {
		u := &unit{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), undone: map[int]bool{}}
		for range 2 + u.IntN(4) {
			u.has = append(u.has, map[int]bool{})
		}
		ok := t.Run(fmt.Sprint(seed), func(t *testing.T) {
			for range 1 + u.IntN(40) {
				n := u.IntN(len(u.has))
				switch u.IntN(4) {
				case 0: // a whole contact
					maps.Copy(u.has[n], u.has[u.IntN(len(u.has))])
				case 1: // one text overtakes the others
					if len(u.steps) > 0 {
						u.has[n][u.IntN(len(u.steps))] = true
					}
				default:
					u.act(t, n)
				}
			}
			for n := range u.has {
				for i := range u.steps {
					u.has[n][i] = true
				}
				e := entryAt(n, start, u.textsOf(n)...)
				if got, want := e.outcome(), u.wanted(); got != want {
					t.Fatalf("with all steps, user %d sees %q, want %q", n, got, want)
				}
				seen[fmt.Sprint(e.State, min(len(e.Takers), 2))]++
			}
		})
		if !ok {
			return
		}
	}
	for _, outcome := range []string{"open0", "taken1", "taken2", "done0", "cancelled0"} {
		if seen[outcome] == 0 {
			t.Errorf("no seed ended as %s; the outcomes were %v", outcome, seen)
		}
	}
}

func TestStepsThatDoNotCount(t *testing.T) {
	report := request()
	done := stepBy(1, Done, report)
	with := func(m chat.Message, change func(*chat.Message)) chat.Message {
		change(&m)
		return m
	}
	for name, m := range map[string]chat.Message{
		"a cancellation by another user": stepBy(1, Cancelled, report),
		"a step that replies to nothing": with(done, func(m *chat.Message) { m.Quote = nil }),
		"a reply to another message":     with(done, func(m *chat.Message) { m.Quote = &chat.Quote{ID: chat.MessageID{1}} }),
		"a step under a revoked key":     with(done, func(m *chat.Message) { m.Reason.Code = "unverified" }),
		"a step under an old key":        with(done, func(m *chat.Message) { m.Reason.Code = "old_key" }),
		"a step of a copied device":      with(done, func(m *chat.Message) { m.Reason.Code = "cloned" }),
		"a step of a removed member":     with(done, func(m *chat.Message) { m.Reason.Code = "late_author" }),
		"a step that could not be sent":  with(done, func(m *chat.Message) { m.State = chat.StateFailed }),
		"a step that an outsider typed":  with(done, func(m *chat.Message) { m.Text = "[unverified Meshtastic sender] x: " + m.Text }),
	} {
		if got := entryAt(2, start, report, m).State; got != Open {
			t.Errorf("after %s it is %q, want open", name, got)
		}
	}
}

func TestAMissingStepRevivesNoEarlierOne(t *testing.T) {
	texts := []chat.Message{request()}
	for _, kind := range []string{Done, reportstep.Reopened, Taken} {
		texts = append(texts, stepBy(1, kind, texts...))
	}
	if got, want := entryAt(2, start, slices.Delete(texts, 2, 3)...).outcome(), "taken user1"; got != want {
		t.Errorf("without the reopening it is %q, want %q", got, want)
	}
}

func TestAReportWaitsADayFromItsArrivalOrReopening(t *testing.T) {
	report, late := request(), request()
	late.Received = start.Add(3 * OpenFor)
	brief := request()
	brief.Expires = start.Add(time.Hour)
	reopened, taken := stepBy(1, reportstep.Reopened, report), stepBy(1, Taken, report)
	reopened.Sent = start.Add(OpenFor)
	for _, c := range []struct {
		name  string
		after time.Duration
		texts []chat.Message
		want  string
	}{
		{"just in time", OpenFor - time.Second, []chat.Message{report}, Open},
		{"unanswered", OpenFor, []chat.Message{report}, Expired},
		{"short-lived", 44 * time.Minute, []chat.Message{brief}, Open},
		{"about to vanish", 45 * time.Minute, []chat.Message{brief}, Expired},
		{"by courier", 3 * OpenFor, []chat.Message{late}, Open},
		{"reopened", OpenFor, []chat.Message{report, reopened}, Open},
		{"reopened in vain", 2 * OpenFor, []chat.Message{report, reopened}, Expired},
		{"taken", 2 * OpenFor, []chat.Message{report, taken}, Taken},
	} {
		e := entryAt(2, start.Add(c.after), c.texts...)
		if e.State != c.want || e.AsksYou != (c.want == Open) {
			t.Errorf("%s: state %q, asks the user: %v; want %q", c.name, e.State, e.AsksYou, c.want)
		}
	}
}

func TestRepetitionsAndMarkersMakeOneRequest(t *testing.T) {
	var texts []chat.Message
	add := func(from int, text string, again bool) {
		m := request()
		m.ID, m.Place, m.From, m.Text, m.Again = chat.MessageID{byte(len(texts) + 1)}, uint64(len(texts)), user(from), text, again
		texts = append(texts, m)
	}
	add(0, medevac, false)
	add(0, medevac, true)
	add(0, medevac, false) // a second casualty within the minute
	add(0, medevac+"\nMarker: c1", false)
	add(0, medevac+"\nMarker: c1", false)
	add(1, medevac+"\nMarker: c1", false)
	var got []string
	for _, e := range collect(nil, texts, view).Entries {
		e.settle(user(2).ID, start)
		got = append(got, e.State)
	}
	if want := []string{Open, Open, Replaced, Open, Open}; !slices.Equal(got, want) {
		t.Errorf("states = %q, want %q", got, want)
	}
}
