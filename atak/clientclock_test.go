package atak

import (
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/internal/cursor"
	"outrider/atak/internal/marti"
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

func TestAClientsTimeIsReportedWhenItIsNew(t *testing.T) {
	n := world(t, "alpha")[0]
	reports := make(chan time.Duration, 8)
	n.stop()
	n.cfg.ClientTime = func(_ PersonID, now time.Time) { reports <- time.Until(now).Round(time.Hour) }
	n.start()
	cert, _ := n.enrol()
	d := n.connect("ANDROID-aa", "alpha", cert)
	for _, ahead := range []time.Duration{time.Hour, time.Hour, 9 * time.Hour} {
		d.send(made(d.uid+"-ping", stream.TypePing, "m-g", time.Minute).Shifted(ahead))
	}
	for _, want := range []time.Duration{time.Hour, 9 * time.Hour} {
		select {
		case got := <-reports:
			if got != want {
				t.Errorf("reported %v ahead, want %v", got, want)
			}
		case <-time.After(patience):
			t.Fatalf("no report, want %v ahead", want)
		}
	}
}

func TestAStepOfTheShownTimeErasesNothing(t *testing.T) {
	stepped := func() time.Time { return time.Now().AddDate(0, 6, 0) }
	for name, c := range map[string]struct {
		erasure func() time.Time
		kept    bool
	}{"provisional time": {time.Now, true}, "the only time": {nil, false}} {
		t.Run(name, func(t *testing.T) {
			n := world(t, "alpha")[0]
			keys, err := n.srv.openSpool(n.user)
			if err != nil {
				t.Fatal(err)
			}
			cursors := func() *cursor.Store { return openRegistry(n.srv.cfg, "id-other", keys).store }
			if err := cursors().Set("device", "message", "sent"); err != nil {
				t.Fatal(err)
			}
			cert, _ := n.enrol()
			data, hash := zipped(t, "x")
			body, kind := form(t, "assetfile", data)
			if code, answer, _ := n.http(cert, "POST", "/Marti/sync/missionupload?hash="+hash+"&filename=ao.zip", kind, body); code != 200 {
				t.Fatalf("upload: %d %s, want 200", code, answer)
			}
			n.stop()
			n.cfg.Now = stepped
			n.cfg.ErasureTime = c.erasure
			n.cfg.SystemTime = c.erasure
			n.start()
			n.stop() // waits for the sweep
			n.start()
			if code, _, _ := n.http(cert, "GET", "/Marti/sync/content?hash="+hash, "", nil); (code == 200) != c.kept {
				t.Errorf("download: %d, want kept = %v", code, c.kept)
			}
			store := cursors()
			store.Prune("device")
			if got := store.Get("device", "message"); (got != "") != c.kept {
				t.Errorf("cursor = %q, want kept = %v", got, c.kept)
			}
		})
	}
}

func inSixMonths() time.Time { return time.Now().AddDate(0, 6, 0) }

func (n *node) restartAt(shown, erasure func() time.Time) {
	n.stop()
	n.cfg.Now = shown
	n.cfg.ErasureTime = erasure
	n.start()
}

func TestAnEventForAnOwnDeviceWaitsThroughAStep(t *testing.T) {
	for name, c := range map[string]struct{ shownBefore, erasureAfter func() time.Time }{
		"the shown time steps":        {time.Now, time.Now},
		"the shown time is confirmed": {inSixMonths, inSixMonths},
	} {
		t.Run(name, func(t *testing.T) {
			n := world(t, "alpha")[0]
			n.restartAt(c.shownBefore, time.Now)
			phone, tablet := n.device("ANDROID-phone", "alpha"), n.device("ANDROID-tablet", "alpha")
			contact := phone.wait("the tablet", under(tablet.uid))
			tablet.leave()
			phone.says(thing("mine", "a-h-G", "1", dest("callsign", contact.Callsign())))
			n.restartAt(inSixMonths, c.erasureAfter)
			tablet.back().wait("the marker", under("mine"))
		})
	}
}

func TestAProvisionalTimeWithdrawsNoAttachment(t *testing.T) {
	for name, c := range map[string]struct {
		erasure   func() time.Time
		withdrawn bool
	}{"provisional": {time.Now, false}, "confirmed": {inSixMonths, true}} {
		t.Run(name, func(t *testing.T) {
			n := world(t, "alpha")[0]
			orphan := ItemDraft{Space: marti.AttachmentSpace, Key: hashOfText("a"), Body: []byte(`{"name":"a.jpg","size":1}`)}
			if _, err := n.user.PutItem(t.Context(), orphan); err != nil {
				t.Fatal(err)
			}
			n.restartAt(inSixMonths, c.erasure)
			n.device("ANDROID-aa", "alpha").says()
			n.stop() // waits for the first round of the upkeep
			items, err := n.user.Items(t.Context(), orphan.Space, orphan.Key)
			if err != nil || len(items) != 1 || items[0].Deleted != c.withdrawn {
				t.Errorf("items = %+v, %v; want one with Deleted = %v", items, err, c.withdrawn)
			}
		})
	}
}
