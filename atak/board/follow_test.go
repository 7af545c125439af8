package board

import (
	"context"
	"slices"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/atak/stream"
)

// An itemSession holds items, and records the drafts.
type itemSession struct {
	Session
	items   []Item
	drafts  []Draft
	screens []Screen
}

func (s *itemSession) Screens() []Screen { return s.screens }

func (s *itemSession) Items(context.Context, string) ([]Item, error) {
	return slices.Clone(s.items), nil
}

func (s *itemSession) Put(_ context.Context, d Draft) error {
	s.drafts = append(s.drafts, d)
	return nil
}

// A quietScreen shows nothing but notices.
type quietScreen struct{ noticeScreen }

func (quietScreen) Show(cot.Event)       {}
func (quietScreen) Pace(context.Context) {}
func (quietScreen) Device() string       { return "phone" }

func TestAMoveDoesNotRepeatWhomAnAlertHasReached(t *testing.T) {
	screen := &quietScreen{noticeScreen{byID: map[string]string{}}}
	session := &itemSession{screens: []Screen{screen}}
	objects := NewObjects(Config{Voice: Voice{Now: time.Now}, Desk: session})
	for version, c := range []struct {
		kind string
		want int // notices so far
	}{{"b-a-o-tbl", 2}, {"b-a-o-tbl", 2}, {"b-a-o-opn", 4}} {
		e := stream.Now("help", c.kind, time.Minute)
		e.Point.Lat = float64(version)
		body, err := object.Pack(e)
		if err != nil {
			t.Fatal(err)
		}
		for _, reached := range [][]string{nil, {"bravo"}} {
			session.items = []Item{{In: "room", Key: e.UID, Body: body, Personal: true, Mine: true, Version: uint64(version), Readers: 1, Reached: reached}}
			objects.Changed(t.Context(), session.items[0])
		}
		if len(screen.byID) != c.want {
			t.Errorf("after version %d: got the notices %q, want %d", version, screen.byID, c.want)
		}
	}
}

func TestAnEmergencyMovesAtItsSender(t *testing.T) {
	type scene struct {
		alert, position cot.Event
		item            Item
		pause           time.Duration
	}
	now := time.Now()
	for name, c := range map[string]struct {
		change func(*scene)
		moves  bool
	}{
		"a distant fix":     {func(*scene) {}, true},
		"a fix within 100m": {func(s *scene) { s.position.Point.Lat = 48.0005 }, false},
		"no fix":            {func(s *scene) { s.position.Point = cot.NoPoint }, false},
		"another device":    {func(s *scene) { s.position.UID = "tablet" }, false},
		"another person":    {func(s *scene) { s.item.Mine = false }, false},
		"a geofence":        {func(s *scene) { s.alert.Type = "b-a-g" }, false},
		"within a minute":   {func(s *scene) { s.item.Changed = now.Add(-time.Second) }, false},
		"a slow radio":      {func(s *scene) { s.pause = 5 * time.Minute }, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := scene{
				alert: cot.Event{
					UID: "help", Type: "b-a-o-tbl", How: "h-e", Time: now, Start: now, Stale: now.Add(time.Minute),
					Point: cot.Point{Lat: 48, Lon: 11}, Detail: []cot.Element{cot.E("link", "uid", "phone")},
				},
				position: cot.Event{UID: "phone", Point: cot.Point{Lat: 49, Lon: 11}},
				item:     Item{In: "room", Key: "help", Personal: true, Mine: true, Version: 7, Changed: now.Add(-2 * time.Minute)},
			}
			c.change(&s)
			var err error
			s.item.Body, err = object.Pack(s.alert)
			if err != nil {
				t.Fatal(err)
			}
			session := &itemSession{items: []Item{s.item}}
			objects := NewObjects(Config{Voice: Voice{Now: time.Now}, Desk: session})
			objects.Furnish(t.Context(), new(quietScreen)) // as when the device connects after a restart
			if err := objects.Follow(t.Context(), s.position, s.pause); err != nil {
				t.Fatal(err)
			}
			if got := len(session.drafts) > 0; got != c.moves {
				t.Fatalf("moved = %v, want %v", got, c.moves)
			}
			for _, d := range session.drafts {
				e, _ := object.Unpack(d.UID, d.Body)
				if e.Point.Lat != 49 || d.To != "room" || d.IfVersion != 7 {
					t.Errorf("got latitude %v in %q for version %d, want 49 in room for version 7", e.Point.Lat, d.To, d.IfVersion)
				}
			}
		})
	}
}
