package maps

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// satellites stands in for a phone's receiver: it gives fresh fixes at window.lat while that is
// set. The browser's own emulation gives one fix, which grows old.
const satellites = `{
	const fix = (found) => window.lat && found({ timestamp: Date.now(), coords: { latitude: window.lat, longitude: 11, accuracy: 8, speed: 0 } });
	Object.assign(navigator.geolocation, { watchPosition: (found) => setInterval(fix, 500, found), clearWatch: (id) => clearInterval(id) });
	addEventListener('outrider:job', (e) => { if (e.detail.job === 'position') window.job = e.detail.state; });
}`

func walker(p rig.Person) rig.Screen {
	return p.Page(browser.PageOptions{Width: 390, Height: 780, Mobile: true, Script: satellites})
}

func walkTo(s rig.Screen, lat float64) { rig.Eval[float64](s, fmt.Sprint("window.lat = ", lat)) }

func request(s rig.Screen, method, path, body string) {
	s.TB.Helper()
	if status := rig.Eval[int](s, `fetch('/v1`+path+`', {method: '`+method+`', headers: {'X-Outrider': '1', 'Content-Type': 'application/json'}, body: JSON.stringify(`+body+`)}).then((r) => r.status)`); status > 299 {
		s.TB.Fatalf("%s: %d", path, status)
	}
}

func TestEmergencyGoesAtOnceAndFollows(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	s, other := walker(alice), bob.Phone()
	s.Shows("#sos", "")
	lift, err := s.HoldFinger("#sos")
	s.Must(err)
	s.Shows("#own-bar", "Position unknown")
	s.Must(lift())
	other.Must(other.Click("#alert-open"))
	other.Shows("#map-alarms", "Position unknown")
	other.Lacks("#map .is-emergency", "")
	s.Lacks("dialog", "")

	reaches := func(lat float64) {
		walkTo(s, lat)
		object(bob, "SOS alice", func(o wire.Object) bool { return o.Points[0][0] == lat && !o.FixTime.IsZero() && o.Remarks == "" })
	}
	reaches(48)
	s.Reload()
	reaches(48.03)
	other.Shows("#map .is-emergency", "SOS alice")
	other.Fits("sos-received")

	walkTo(s, 0)
	s.Shows("#own-bar", "GPS lost")
	s.Must(s.Wait("the alarm", `window.job === 'lost'`))
	s.Judge("sos-active")
	end := func() {
		s.Shows(`#own-bar[data-state^="standing"]`, "")
		s.Must(s.Click("#sos-end"))
		s.Must(s.Click("#sos-yes"))
		other.Lacks("#map-alarms", "")
		s.Must(s.Wait("the end", `window.job === 'ended' && !document.querySelector('dialog')`))
	}
	end()

	t.Log("a tap asks first, and the last fix goes with its own time once the node answers")
	asked := time.Now()
	raiseOffline := func() {
		s.Must(s.Click("#sos"))
		rig.Eval[bool](s, `window.online = fetch, window.fetch = () => Promise.reject(new TypeError('offline')), true`)
		s.Must(s.Click("#sos-yes"))
		s.Shows("#own-bar", "not sent yet")
	}
	raiseOffline()
	rig.Eval[bool](s, `window.fetch = window.online, true`)
	if o := object(bob, "SOS alice", nil); o.Points[0][0] != 48.03 || o.FixTime.IsZero() || asked.Sub(o.FixTime.Time) < 5*time.Second {
		t.Errorf("%+v", o)
	}
	end()

	t.Log("a reload does not lose one that is unsent")
	raiseOffline()
	s.Reload()
	reaches(48.06)
}

func TestEmergencyFromADialogAndBehindTheLock(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	// While sessionStorage.cut is set no emergency gets through, also after a reload.
	s := alice.Page(browser.PageOptions{Width: 360, Height: 740, Mobile: true, Script: satellites + `{
		const online = fetch;
		window.fetch = (url, how) => /v1.(objects|watch.emergency)[/]/.test(url) && sessionStorage.cut ? Promise.reject(new TypeError('offline')) : online(url, how);
	}`})
	hold := func(key, bar, text string) {
		t.Helper()
		s.Must(s.HoldUntil(key, "!!"+rig.Visible(bar, text)))
	}
	watchDialog := func() {
		s.Must(s.Go("#/more"))
		s.Tap("#more-watch", "")
		s.Shows("dialog .sos", "")
	}
	lock := func() {
		request(s, "POST", "/session/lock", "undefined")
		s.Shows("#lock-sos", "")
	}
	watchDialog()
	s.Tap("#watch-toggle", "")
	s.Lacks("dialog", "")
	request(s, "PUT", "/watch", "undefined") // the page's own may still be on its way

	t.Log("one that is raised in a dialog and unsent outlasts the lock and a reload")
	rig.Eval[string](s, `sessionStorage.cut = 'yes'`)
	watchDialog()
	s.Judge("sos-dialog")
	if !rig.Eval[bool](s, `document.querySelector('dialog button').matches('.close') && document.querySelector('dialog').lastElementChild.matches('.sos')`) {
		t.Error("SOS has changed the dialog's focus order")
	}
	hold("dialog .sos", "#own-bar", "not sent yet")
	lock()
	s.Shows("#lock-own-bar", "not sent yet")
	s.Reload()
	s.Shows("#lock-own-bar", "not sent yet")
	rig.Eval[bool](s, `delete sessionStorage.cut`)
	s.Shows("#lock-own-bar", "has taken your SOS")
	s.Judge("sos-locked")
	walkTo(s, 48)
	object(bob, "SOS alice", func(o wire.Object) bool { return o.Points[0][0] == 48 })
	s.Must(s.Focus("#login-password"))
	s.Must(s.Login(alice.User, scenario.UserPassword))
	s.Tap(`#own-bar[data-state^="standing"] #sos-end`, "")
	s.Tap("#sos-yes", "")
	s.Lacks("#own-bar, dialog", "")

	t.Log("the lock screen raises one, and says when it needs a login")
	request(s, "PUT", "/watch", "undefined")
	lock()
	hold("#lock-sos", "#lock-own-bar", "has taken your SOS")
	walkTo(s, 49)
	object(bob, "SOS alice", func(o wire.Object) bool { return o.Points[0][0] == 49 })
	alice.Run("lock", "--all")
	s.Shows("#watch-alarm", "Logged out")
	hold("#lock-sos", "#lock-own-bar", "Log in to send it")
	s.Fits("sos-logged-out")
}

func TestLivePositionIsOneCardInAGroup(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	alice.Run("room", "create", "Convoy", "bob")
	alice.Run("send", "room:Convoy", "moving out")
	s, other := walker(alice), bob.Phone()
	s.Must(s.OpenChat("Convoy"))
	other.Must(other.OpenChat("Convoy"))
	walkTo(s, 48)
	s.Must(s.Click("#compose-plus"))
	s.Must(s.Click("#compose-position"))
	s.Fits("live-dialog")
	s.Must(s.Click("#position-live-3600"))
	other.Shows(".position", "live until")
	s.Shows(".position", "live until")
	s.Judge("live-card")
	const position = `fetch('/v1/locations', {headers: {'Outrider-Rooms': '1'}}).then((r) => r.json()).then(({messages: [m]}) => `
	other.Must(other.Wait("a card that is not unread", position+`!m.unread)`))
	other.Must(other.Go("#/people"))
	s.Tap(".position button", "Stop")
	s.Shows(".position", "ended")
	other.Must(other.Wait("an update that is not unread", position+`Date.parse(m.location.live_until) <= Date.now() && !m.unread)`))
	if n := rig.Eval[int](s, `document.querySelectorAll('.position').length`); n != 1 {
		t.Errorf("%d cards", n)
	}

	t.Log("an old fix keeps its age on the way to everybody")
	request(other, "POST", "/locations", `{to: 'alice', live: true, lat: 48.02, lon: 11, time: new Date(Date.now() - 420000)}`)
	s.Must(s.Go("#/map"))
	s.Shows("#map-list .old", "GPS or contact lost")
	request(other, "PUT", "/locations/live/position", `{lat: 48.01, lon: 11, age_s: 30}`)
	request(other, "POST", "/locations/live", `{in: 'everybody', source: 'device', for_s: 600}`)
	s.Must(s.Wait("the fix's own time", position+`m.location.lat === 48.01 && Date.parse(m.sent) - Date.parse(m.location.time) >= 29000)`))
	s.Lacks("#map-list .old", "")
	s.Must(s.Click("#share-live"))
	s.Tap("dialog label", "Convoy")
	s.Fits("live-share")
	s.Must(s.Click(`dialog button[type="submit"]`))
	s.Shows(".share-row", "Convoy")

	s.Must(s.OpenChat("Convoy"))
	s.Must(s.Click("#net-key"))
	s.Shows("#net-talk", "")
	s.Must(s.Go("#/map"))
	s.Shows("#map-talk", "Convoy")
	s.Fits("map-talk")
}

func TestLayersAndGridsFromAChat(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	s, dir := alice.Phone(), t.TempDir()
	s.Must(s.Go("#/map"))
	s.Shows(".map-world path", "")
	s.Must(s.Wait("a map that fills the screen", `document.querySelector('#map').clientHeight > 0.85 * document.querySelector('#main').clientHeight`))
	s.Judge("map-world")
	at := middleOf(s, "#map-sheet")
	s.Must(s.Touch([]browser.Point{at, beside(at, 0, -30), beside(at, 0, -80)}))
	s.Must(s.Click(`#map-sheet[aria-expanded="true"]`))

	const gpx = `<gpx><wpt lat="48" lon="11"><name>Ford</name></wpt><trk><name>Amber</name><trkseg><trkpt lat="48" lon="11"/><trkpt lat="48.01" lon="11.01"/></trkseg></trk></gpx>`
	route := written(t, dir, "route.gpx", []byte(gpx))
	bob.Run("file", "send", "alice", written(t, dir, "cut.gpx", []byte(gpx[:70])))
	s.Must(s.OpenChat("bob"))
	s.Tap("#messages button", "Show on the map")
	s.Shows("dialog", "cut short in line 1")
	s.Must(s.Press("\u001b"))
	bob.Run("file", "send", "alice", route)
	s.Tap(`#messages .file:has([download="route.gpx"]) button`, "Show on the map")
	s.Shows("#map .drawing.is-line", "")
	s.Shows("#map .object-mark", "Ford")
	if stored, _ := os.ReadDir(filepath.Join(alice.Dir, "maps")); len(stored) > 0 {
		t.Errorf("a layer from a chat was stored: %v", stored)
	}

	standAt(s, "48.0, 11.0")
	bob.Run("send", "alice", "from **32U PU 49500 18500** to grid 5010 1920")
	for grid, want := range map[string]string{"49500": "32U PU 49500 18500", "5010": "32U PU 5010"} {
		s.Must(s.OpenChat("bob"))
		s.Shows(".grid-link", grid)
		s.Fits("grid-text")
		s.Tap(".grid-link", grid)
		s.Shows("#map-shapes .chosen .mgrs", want)
	}
	s.Fits("grid-shown")

	s.Reload()
	alice.Run("map", "add", route)
	sheet, err := filepath.Abs("../../../node/maps/testdata/flat.mbtiles")
	s.Must(err)
	s.Must(s.Click("#map-layers"))
	s.Must(s.Pick("#map-upload", sheet))
	s.Shows(".map-credit", "Survey")
	s.Shows("#map-shapes", "Amber")
	drawn(s)

	const point = "<Point><coordinates>11,48</coordinates></Point></Placemark>"
	alice.Run("map", "add", written(t, dir, "plan.kml", []byte("<kml><Placemark><name>Main</name>"+point+"<Placemark><name>Spare</name><visibility>0</visibility>"+point+"</kml>")))
	s.Reload()
	s.Shows("#map-shapes", "Main")
	s.Must(s.Wait("no hidden shape", `!document.querySelector('#map-shapes').textContent.includes('Spare')`))
	s.Must(s.Click("#map-layers"))
	s.Tap(".hidden-shapes label", "hides: 1")
	s.Shows("#map-shapes", "Spare")

	header, err := os.ReadFile(sheet)
	s.Must(err)
	header[18], header[19] = 2, 2 // the database uses a write-ahead log
	s.Must(s.Pick("#map-upload", written(t, dir, "open.mbtiles", header)))
	s.Shows("dialog", "may be open in another program")
	s.Fits("map-hidden-shapes")
}
