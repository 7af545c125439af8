package users

import (
	"errors"
	"slices"
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

func testEmergency(_ uint64, name string, _ *chat.Location, _ time.Time) (chat.ItemDraft, error) {
	return chat.ItemDraft{Space: "map", Key: "sos", Body: []byte(name)}, nil
}

// trackerOf logs a device's user out, and returns the function with which its tracker sends.
func trackerOf(t *testing.T, d *device) func(identity.Conversation, *chat.Location, uint64) error {
	d.node.svc.Lock(d.user.id)
	reports, from := NewReports(d.node.svc), envelope.NewReporter(d.keys.Device, identity.PrivateKeyFromSeed([32]byte{7}))
	return func(in identity.Conversation, l *chat.Location, alarm uint64) error {
		defer d.node.w.settle()
		return reports.Send(t.Context(), from, in, l, alarm)
	}
}

func wantAlarms(t *testing.T, d *device, want int) []chat.Item {
	t.Helper()
	got := slices.DeleteFunc(must(d.session().Talk().Items().List(t.Context(), "map", "sos")), func(i chat.Item) bool { return i.Deleted })
	if len(got) != want {
		t.Fatalf("node %s has %d alarms, want %d", d.node.name, len(got), want)
	}
	return got
}

func TestAnAlarmReachesAReaderWhoseNewDeviceLacksPrekeys(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.withoutPrekeys(p.bob)
		if err := trackerOf(t, p.da)(identity.Conversation{}, nil, 1); err != nil {
			t.Error(err)
		}
		wantAlarms(t, p.db, 1)
	})
}

func TestReportsArriveAndAreArchived(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		p.nameEverywhere(dk.user)
		send := trackerOf(t, p.da)
		if err := errors.Join(
			send(with(p.bob.id), &chat.Location{Lat: 1, Live: true}, 0),
			send(with(p.bob.id), &chat.Location{Lat: 2, Live: true}, 0),
			send(with(p.bob.id), &chat.Location{Lat: 3, Live: true, Note: "retreat"}, 0),
			send(identity.Conversation{}, nil, 1),
		); err != nil {
			t.Fatal(err)
		}
		if got := p.db.with(p.alice); len(got) != 1 || got[0].Location.Lat != 2 {
			t.Errorf("got %+v, want the last position without a text", got)
		}
		first := wantAlarms(t, p.db, 1)[0]
		if first.Author.ID != p.alice.id || first.Precedence != bundle.Flash {
			t.Errorf("got %+v, want Alice's FLASH", first)
		}
		wantArchived := func() {
			t.Helper()
			got := slices.DeleteFunc(dk.queue(t), func(e chat.ArchiveEntry) bool { return e.Location == nil && e.Item == nil })
			if len(got) != 3 || got[0].To.ID != p.bob.id {
				t.Errorf("archived %+v, want two positions for Bob and the alarm", got)
			}
		}
		wantArchived()
		p.da.unlock()
		p.settle()
		wantArchived()
		if got := wantAlarms(t, p.db, 1)[0].Version; got != first.Version {
			t.Errorf("version %d after the login, want %d", got, first.Version)
		}
		wantAlarms(t, p.da, 1)
		must(p.da.session().Talk().Items().Put(t.Context(), chat.ItemDraft{Space: "map", Key: "sos", Personal: true}))
		p.settle()
		wantAlarms(t, p.db, 0)
	})
}

func TestAReportedAlarmReachesEarlierReleasesAtLogin(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.change(func() { p.bob.lacks = p.bob.lacks.With(uint64(content.KindReports)) })
		if err := trackerOf(t, p.da)(identity.Conversation{}, nil, 1); !errors.Is(err, ErrReportIncomplete) {
			t.Errorf("got %v, want %v", err, ErrReportIncomplete)
		}
		wantAlarms(t, p.db, 0)
		p.a.restart()
		p.rest(time.Minute)
		p.da.unlock()
		p.settle()
		wantAlarms(t, p.db, 1)
	})
}
