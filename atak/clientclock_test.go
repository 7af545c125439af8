package atak

import (
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/atak/stream"
)

func TestEachClientSeesAPositionInItsOwnTime(t *testing.T) {
	const slow, fast = -15 * time.Minute, 60 * time.Hour
	n := world(t, "alpha", "bravo")
	cert, _ := n[0].enrol()
	a, b := n[0].connect("ANDROID-aa", "alpha", cert), n[1].device("ANDROID-bb", "bravo")
	b.send(made(b.uid+"-ping", stream.TypePing, "m-g", time.Minute).Shifted(fast))
	b.wait("a pong by its clock", func(e cot.Event) bool { return e.Type == stream.TypePong && time.Until(e.Time) > time.Hour })
	e := made(a.uid, usualType, "m-g", time.Minute, cot.E("takv", "platform", "test")).Shifted(slow)
	e.Point.Lat = 11
	a.send(e)
	got := b.wait("the position", func(got cot.Event) bool { return got.Point.Lat == e.Point.Lat })
	if want := e.Time.Add(fast - slow); got.Time.Sub(want).Abs() > minClientSkew {
		t.Errorf("time = %v, want %v", got.Time, want)
	}
}

func TestDelayedEventsDoNotSetAClientsClockBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var clock clientClock
		for _, c := range []struct{ pause, dated, want time.Duration }{
			{0, 0, 0}, {time.Minute, -50 * time.Second, 0}, {0, -20 * time.Second, 0}, {0, 0, 0},
			{time.Minute, -time.Hour, 0}, {setBackAfter, -time.Hour, -time.Hour},
		} {
			time.Sleep(c.pause)
			clock.observe(&cot.Event{Type: stream.TypePing, Time: time.Now().Add(c.dated)})
			if got := clock.ahead(time.Now()); got != c.want {
				t.Errorf("after an event dated %v: ahead = %v, want %v", c.dated, got, c.want)
			}
		}
	})
}

func TestAnObjectFromASlowNodeIsCurrent(t *testing.T) {
	const skew = 60 * time.Hour
	e := made("m", "a-h-G", "h-e", time.Minute)
	for by, dated := range map[string]cot.Event{"that node": e.Shifted(-skew), "a right clock": e} {
		body, err := object.Pack(dated)
		if err != nil {
			t.Fatal(err)
		}
		got, _ := board.Voice{Now: time.Now}.Object(board.Item{Key: e.UID, Body: body, Changed: e.Time, Skew: skew})
		if !got.Stale.Equal(e.Stale) {
			t.Errorf("dated by %s: stale = %v, want %v", by, got.Stale, e.Stale)
		}
	}
}

func TestALateTextBeginsWithItsAge(t *testing.T) {
	env := environment{cfg: Config{Now: time.Now}}
	e := env.chat(Message{Text: "move", AgeNote: "written 7 min ago"}, direct("a", "a"))
	if got, want := e.Find("remarks").Text, "[written 7 min ago] move"; got != want {
		t.Errorf("text = %q, want %q", got, want)
	}
}
