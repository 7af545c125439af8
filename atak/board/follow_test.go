package board

import (
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/object"
)

func TestAnEmergencyFollowsOnlyTheDeviceThatRaisedIt(t *testing.T) {
	const raisedLat, movedLat = 48, 49
	now := time.Now()
	later := Position{Lat: movedLat, Lon: 11, UID: "phone", Time: now.Add(time.Second)}
	for name, c := range map[string]struct {
		kind, link string
		owner      PersonID
		at         Position
		want       float64
	}{
		"a later fix":    {"b-a-o-tbl", "phone", "alice", later, movedLat},
		"another device": {"b-a-o-tbl", "tablet", "alice", later, raisedLat},
		"another person": {"b-a-o-tbl", "phone", "bob", later, raisedLat},
		"a geofence":     {"b-a-g", "phone", "alice", later, raisedLat},
		"no link":        {"b-a-o-tbl", "", "alice", Position{Lat: movedLat, Time: later.Time}, raisedLat},
		"an earlier fix": {"b-a-o-tbl", "phone", "alice", Position{Lat: movedLat, UID: "phone", Time: now.Add(-time.Second)}, raisedLat},
		"no fix":         {"b-a-o-tbl", "phone", "alice", Position{UID: "phone", Time: later.Time}, raisedLat},
	} {
		people, objects := NewPeople(Config{}), NewObjects(Config{})
		people.tracks[c.owner] = &[maxTracks]*track{{at: c.at}}
		objects.Locate = people.Locate
		e := cot.Event{UID: "help", Type: c.kind, How: "h-e", Time: now, Start: now, Stale: now.Add(time.Minute), Point: cot.Point{Lat: raisedLat, Lon: 11}}
		if c.link != "" {
			e.Detail = []cot.Element{cot.E("link", "uid", c.link)}
		}
		body, err := object.Pack(e)
		if err != nil {
			t.Fatal(err)
		}
		objects.followDevice(Item{Key: e.UID, Body: body, Personal: true, Author: Person{ID: "alice"}, Changed: now}, &e)
		if e.Point.Lat != c.want {
			t.Errorf("%s: latitude = %v, want %v", name, e.Point.Lat, c.want)
		}
	}
}
