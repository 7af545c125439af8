package maps

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/node/api/wire"
	"outrider/node/maps/mapstest"
)

// review judges a screen. With PAGE_PICTURES, it also saves it in each theme and size.
func review(s rig.Screen, name string) {
	s.TB.Helper()
	s.Judge(name)
	if os.Getenv("PAGE_PICTURES") == "" {
		return
	}
	for _, size := range [][2]int{{1280, 800}, {360, 740}} {
		s.Must(s.Resize(size[0], size[1], true))
		for _, theme := range []string{"day", "red", "night"} {
			s.Must(s.SetTheme(theme))
			s.Fits(fmt.Sprintf("%s-%d-%s", name, size[0], theme))
		}
	}
}

func closeDialog(s rig.Screen) {
	s.TB.Helper()
	s.Tap("dialog .close", "")
	s.Lacks("dialog", "")
}

func TestTheMapLeadsToAPlace(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	s := alice.Page(browser.PageOptions{Width: 360, Height: 740, Mobile: true, Script: strings.Replace(satellites, "speed: 0", "speed: 1.4", 1)})
	s.Shows("#sos", "")
	bob.Run("location", "share", "alice", "48.004,10.994", "--live", "1h")
	s.Shows("#chat-list", "bob")

	t.Log("a new route is announced")
	s.Must(s.Wait("the event stream", `import(new URL('model.mjs', document.querySelector('script[type="module"]').src).href).then((m) => m.state.connection === 'live')`))
	bob.Run("object", "put", "amber", "48,11", "48.005,11", "48.009,11", "--kind", "route", "--label", "Amber")
	s.Shows("#map-badge", "1")
	s.Must(s.Go("#/map"))
	s.Shows("#map .mark-person .symbol-text", "Bo") // out of view once the map is centred on the user
	s.Shows("#map-news", "Amber")
	walkTo(s, 48)
	s.Must(s.Click("#map-own"))
	s.Shows("#map .is-own", "")
	review(s, "nav-news")
	s.Must(s.Click("#map-news"))
	s.Lacks("#map-badge", "")

	t.Log("the route is walked, with a look at the chats on the way")
	s.Tap(".card.chosen button", "Navigate")
	s.Shows("#guide-waypoint", "2 of 3")
	s.Shows("#guide-distance", "556")
	s.Shows("#guide-bearing", "000°\u00a0T")
	s.Shows("#guide-summary", "Arrival")
	s.Shows("#guide-source", "North is up")
	s.Must(s.Wait("an arrow to the left while facing east", `(dispatchEvent(new DeviceOrientationEvent('deviceorientationabsolute', {absolute: true, alpha: 270})),
		/rotate\(26[3-6]\)/.test(document.querySelector('.guide-arrow').getAttribute('transform')))`))
	s.Must(s.Click("#guide-bearing"))
	s.Tap("dialog label", "6400")
	s.Tap("dialog label", "Magnetic")
	s.Shows("#guide-bearing", "mil\u00a0M")
	s.Tap("dialog label", "Grid")
	review(s, "nav-bearings")
	closeDialog(s)
	s.Shows("#guide-bearing", "6374\u00a0mil\u00a0G") // 2° from the central meridian, times sin 48°
	review(s, "nav-route")
	s.Must(s.OpenChat("bob"))
	walkTo(s, 48.007)
	s.Must(s.Go("#/map"))
	s.Shows("#guide-waypoint", "3 of 3")
	walkTo(s, 48.009)
	s.Shows("#guide-summary", "arrived")
	s.Fits("nav-arrived")
	s.Must(s.Click("#guide-reverse"))
	s.Shows("#guide-bearing", "3174")
	s.Must(s.Click("#guide-next"))
	s.Shows("#guide-distance", "1\u00a0km")
	bob.Run("object", "delete", "amber")
	s.Shows("#guide-warning", "no longer on the map")
	s.Must(s.Click("#guide-stop"))
	s.Lacks("#guide", "")

	t.Log("a short grid is typed, and the choice of bearings survives a reload")
	s.Reload()
	standAt(s, "32T PU 49105 18005")
	s.Must(s.Click("#map-goto"))
	s.Must(s.Fill("#goto-grid", "5010 190"))
	s.Shows("#goto-parsed", "as many digits")
	s.Must(s.Fill("#goto-grid", "5010 1900"))
	s.Shows("#goto-parsed", "32U PU 5010")
	review(s, "nav-goto")
	s.Must(s.Click("#goto-show"))
	s.Shows("#map-shapes .chosen", "short grid")
	review(s, "nav-grid")
	s.Tap(".card.chosen button", "Navigate")
	s.Shows("#guide-bearing", "0800\u00a0mil\u00a0G")
	s.Shows("#guide-warning", "typed")
	s.Must(s.Click("#map-sheet"))
	s.Fits("nav-listed")
	s.Must(s.Click("#guide-stop"))
	s.Lacks("#guide", "")

	t.Log("a long press sets a marker, whose form takes a short grid")
	s.Must(s.Click("#map-own"))
	s.Must(s.Wait("the whole map", `document.querySelector('.map-svg').clientHeight === document.querySelector('#map').clientHeight`))
	lift, err := s.HoldFinger("#map")
	s.Must(err)
	s.Shows(".hold-ring", "")
	s.Must(lift())
	s.Shows("#object-label", "")
	s.Must(s.Fill("#object-label", "Cache"))
	s.Must(s.Click("#object-save"))
	first := object(bob, "Cache", nil).Points[0]
	if math.Abs(first[0]-47.99795) > 0.0002 || math.Abs(first[1]-10.99882) > 0.0002 {
		t.Errorf("marker at %v, want the typed position, 47.99795, 10.99882", first)
	}
	s.Tap(".card.chosen button", "Edit")
	s.Must(s.Fill("#object-points", "491 200"))
	s.Shows("#object-completed", "32U PU 491")
	s.Must(s.Click("#object-save"))
	object(bob, "Cache", func(o wire.Object) bool { return math.Abs(o.Points[0][0]-first[0]-0.018) < 0.002 })
	s.Lacks("#map-badge", "")
}

// receivedFile waits until the person's newest file is complete and has the name, and returns its message's ID.
func receivedFile(p rig.Person, name string) string {
	p.TB.Helper()
	var list wire.Messages
	p.Poll(name, func() (bool, error) {
		list = wire.Messages{}
		err := json.Unmarshal([]byte(p.Run("--json", "--rooms", "file", "list")), &list)
		return len(list.Messages) > 0 && list.Messages[0].File.Name == name && list.Messages[0].File.Complete, err
	})
	return list.Messages[0].ID
}

func TestLayersAndMapsAreSharedWithAGroup(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	alice.Run("room", "create", "Convoy", "bob")
	alice.Run("send", "room:Convoy", "moving out")
	addLayer := func(label string) {
		alice.Run("map", "add", written(t, t.TempDir(), "plan.gpx", []byte(`<gpx><wpt lat="48" lon="11"><name>`+label+`</name></wpt></gpx>`)))
	}
	addLayer("Ford")
	s, other := alice.Phone(), bob.Phone()
	other.Must(other.Go("#/map"))
	s.Shows("#chat-list", "Convoy")
	s.Must(s.Go("#/map"))
	s.Must(s.Click("#map-layers"))
	s.Shows("#map-files", "plan")
	review(s, "share-files")
	s.Tap(`[data-act="share"]`, "")
	s.Tap("#map-file-send", "")
	s.Shows("dialog .error", "Choose a chat")
	s.Tap("dialog label", "Convoy")
	review(s, "share-send")
	s.Tap("#map-file-send", "Convoy")
	s.Shows("#messages", "plan.geojson")
	other.Shows("#map .object-mark", "Ford")
	other.Reload()
	other.Shows("#map .object-mark", "Ford")
	bob.Until("no maps", "map", "list")

	t.Log("a new version replaces the layer, until it is recalled")
	first := receivedFile(alice, "plan.geojson")
	alice.Run("map", "remove", "plan.geojson")
	alice.Refused("no map of this name", "map", "share", "room:Convoy", "plan.geojson")
	addLayer("Bridge")
	alice.Run("map", "share", "room:Convoy", "plan.geojson")
	other.Shows("#map .object-mark", "Bridge")
	other.Lacks("#map-shapes", "Ford")
	other.Must(other.Click("#map-layers"))
	other.Shows("#map-files", "From: alice")
	other.Tap(`[data-act="download"]`, "")
	other.Tap("#map-yes", "")
	bob.Until("plan.geojson", "map", "list")
	alice.Run("message", "recall", receivedFile(alice, "plan.geojson"))
	other.Shows("#map-shapes", "Ford")
	alice.Run("message", "recall", first)
	other.Lacks("#map-shapes", "Ford")

	alice.Run("map", "add", written(t, t.TempDir(), "valley.pmtiles", mapstest.Vector()))
	alice.Run("map", "share", "room:Convoy", "valley.pmtiles")
	id := receivedFile(bob, "valley.pmtiles")
	bob.Run("--json", "map", "use", id)
	bob.Refused("here already", "map", "use", id)
	bob.Run("map", "use", id, "--name", "second.pmtiles")
	if got := bob.Run("map", "list"); strings.Count(got, "vector") != 2 {
		t.Errorf("bob's maps:\n%s\nwant two vector maps", got)
	}
}

// sendVoiceNote sends five minutes of silence to alice. It is WAV: browsers recognise audio by its content.
const sendVoiceNote = `fetch('/v1/files?to=alice&name=voice-300s.ogg', {method: 'POST', headers: {'X-Outrider': '1', 'Content-Type': 'audio/ogg'},
	body: new Blob(['RIFF', Uint32Array.of(2400036), 'WAVEfmt ', Uint32Array.of(16, 0x10001, 8000, 8000, 0x80001), 'data', Uint32Array.of(2400000), new Uint8Array(2400000).fill(128)]),
}).then((r) => r.json()).then((m) => m.id)`

func TestAVoiceNotePlaysOnOverTheMap(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	id := rig.Eval[string](bob.Phone(), sendVoiceNote)
	s := alice.Page(browser.PageOptions{Width: 360, Height: 740, Mobile: true, Script: `{
		const play = HTMLMediaElement.prototype.play;
		HTMLMediaElement.prototype.play = function () { window.note = this; return play.call(this); };
	}`})
	playsIn := func(where string) {
		t.Helper()
		from := rig.Eval[float64](s, `window.note?.currentTime ?? 0`)
		s.Must(s.Wait("progress in "+where, fmt.Sprintf(`document.querySelector('%s .voice-bar')?.value > %f`, where, from+0.3)))
	}
	s.Must(s.OpenChat("bob"))
	s.Must(s.Click(".voice-key"))
	playsIn("#messages")
	s.Must(s.Go("#/map"))
	playsIn("#voice-dock")
	s.Shows("#map svg", "")
	review(s, "voice-dock")
	s.Must(s.OpenChat("bob"))
	playsIn("#messages")
	s.Lacks("#voice-dock", "")
	s.Must(s.Go("#/map"))
	playsIn("#voice-dock")
	bob.Run("message", "recall", id)
	s.Must(s.Wait("silence after the recall", `note.paused && !document.querySelector('#voice-dock')`))
}
