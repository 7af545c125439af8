package users

import (
	"math"
	"os"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// phoneAt is a position as the bridge sends it for a TAK client.
func phoneAt(lat float64, track uint8) chat.Location {
	return chat.Location{
		Lat: lat, Lon: 10.7461, AccuracyM: 5, Live: true, Unit: content.Unit{Track: track, Battery: 81, Team: "Red", Role: "Medic"},
		Fix: &chat.Fix{Holds: 75 * time.Second, AltitudeM: 41.3, CourseDeg: 274, SpeedMS: 1.2, Source: chat.SourceGPS, Callsign: "VIPER-2"},
	}
}

// BenchmarkCoTAir weighs what a TAK client says to one person: air-B is the sealed bundle as
// a link carries it, without the link's own frames and the receipt. An object's size
// in the clients' own forms stands beside.
func BenchmarkCoTAir(b *testing.B) {
	for _, kind := range []string{"position", "chat", "marker", "route"} {
		b.Run("kind="+kind, func(b *testing.B) {
			two := newBattalion(b, 2, 2)
			defer two.close()
			s, to := two.all[0].session(), identity.With(two.all[1].user.id)
			var e cot.Event
			if xml, err := os.ReadFile("../../../atak/object/testdata/" + kind + ".xml"); err == nil {
				e = must(cot.ParseXML(xml))
			}
			say := func() {
				switch kind {
				case "position":
					must(s.SendLocation(b.Context(), chat.LocationDraft{To: to, Location: phoneAt(59.9127, 0), TTL: 24 * time.Hour}))
				case "chat":
					must(s.Send(b.Context(), chat.Draft{To: to, Text: "moving to the ford, ten minutes"}))
				default:
					e.Point.Lat = math.Mod(e.Point.Lat+1, 80)
					must(s.Talk().Items().Put(b.Context(), chat.ItemDraft{To: to, Space: object.Space, Key: e.UID, Body: must(object.Pack(e))}))
				}
			}
			say() // starts the epoch
			var last []parcel
			for b.Loop() {
				last = two.made(say)
			}
			if len(last) != 1 {
				b.Fatalf("%d bundles", len(last))
			}
			b.ReportMetric(float64(len(last[0].Append(nil))), "air-B")
			if e.UID != "" {
				b.ReportMetric(float64(len(e.XML())), "xml-B")
				b.ReportMetric(float64(len(e.Proto())), "protobuf-B")
			}
		})
	}
}

func TestEachDeviceOfAUserHasItsTrackAndItsUnit(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		a, b := q.one("A"), q.one("B")
		for lat := range 4 {
			must(a.session().SendLocation(t.Context(), chat.LocationDraft{To: identity.With(b.user.id), Location: phoneAt(float64(lat), uint8(lat%2))}))
		}
		q.settle()
		got := b.list(identity.With(a.user.id))
		if len(got) != 2 || got[0].Location.Device == got[1].Location.Device {
			t.Fatalf("%+v", got)
		}
		for track, m := range got {
			if want := phoneAt(float64(2+track), uint8(track)); m.Location.Lat != want.Lat || m.Location.Unit != want.Unit || m.Location.Note != "" {
				t.Errorf("track %d: %+v", track, m.Location)
			}
		}
	})
}
