package maps

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/node/api/wire"
	"outrider/node/maps/mapstest"
)

func withValley(tb testing.TB) (alice, bob rig.Person) {
	alice, bob = rig.Two(tb)
	alice.Run("map", "add", written(tb, tb.TempDir(), "valley.pmtiles", mapstest.Vector()))
	return alice, bob
}

func libraries(s rig.Screen) (names []string) {
	for _, r := range s.Requests() {
		if _, name, ok := strings.Cut(r.URL, "/v/"); ok && (strings.HasPrefix(name, "maplibre") || strings.HasPrefix(name, "milsymbol")) {
			names = append(names, name)
		}
	}
	return names
}

func standAt(s rig.Screen, place string) {
	s.TB.Helper()
	s.Must(s.Click("#own-type"))
	s.Must(s.Fill("#map-position", place))
	s.Must(s.Click(`dialog button[type="submit"]`))
	s.Lacks("dialog", "")
}

// What bob tells stands on alice's map where it belongs, in each theme, and on the
// plain grid of a browser without WebGL2.
func TestThePicture(t *testing.T) {
	t.Parallel()
	alice, bob := withValley(t)
	bob.Run("location", "share", "alice", "48.0,10.988", "--note", "the lake")
	for _, o := range []string{
		"tank 48.007,11.012 --type a-h-G-U-C-A --label T-72", "aid 47.996,11.007 --type a-f-G-U-S-M-Z-Z --label Aid", "rv 48.006,10.993 --label RV1 --colour #f08c1a",
		"ridge 47.989,11.008 47.994,11.012 47.993,11.02 47.987,11.019 --kind area --label Ridge --colour #e5484d --fill #e5484d40",
		"way 47.99,10.985 47.992,10.996 47.997,11.002 --kind route --label Amber --colour #3b8eea", "help 48.011,11.001 --kind emergency --label <b>Hurt</b>",
	} {
		bob.Run(append([]string{"object", "put"}, strings.Fields(o)...)...)
	}
	s := alice.Phone()
	s.Must(s.OpenChat("bob"))
	s.Shows("#messages", "the lake")
	if got := libraries(s); len(got) > 0 {
		t.Errorf("fetched before the map was opened: %v", got)
	}
	s.Tap("#messages button", "Show on the map")
	s.Shows("#map-list .chosen", "the lake")
	standAt(s, "48.0, 11.0")
	s.Shows("#map-list .chosen .place-way", "270°")
	s.Shows("#map-alarms", "<b>Hurt</b>")
	s.Shows("#map-objects", "Hostile, armour")
	s.Must(s.Click("#map-all"))
	s.Shows(`#map .symbol[data-code="SHGPUCA--------"]`, "")
	s.Shows(`#map .symbol[data-code="SFGPUSMZZ------"]`, "")
	s.Shows("#map .drawing.is-area", "")
	s.Shows("#map .drawing.is-route .drawing-arrow", "")
	s.Shows("#map .grid-digits", "")
	s.Shows(".map-credit", "© OpenStreetMap")
	for _, size := range [][2]int{{360, 740}, {1440, 900}} {
		s.Must(s.Resize(size[0], size[1], size[0] < 800))
		s.Must(s.Wait("the new size", `document.querySelector('.map-svg').clientWidth === document.querySelector('#map').clientWidth`))
		for theme, water := range map[string]string{"day": "#a9d3e6", "night": "#173c52", "red": "#3a0000"} {
			s.Must(s.SetTheme(theme))
			drawn(s)
			s.Judge(fmt.Sprintf("map-%d-%s", size[0], theme))
			img := picture(s)
			if got := ground(img, beside(middleOf(s, "#map .is-once .mark-target"), -14, 14)); got != water && size[0] > 800 {
				t.Errorf("%s: bob is not in the lake, but on %s", theme, got)
			}
			for i := 0; theme == "red" && i < size[0]*size[1]; i++ {
				if _, g, b, _ := img.At(i%size[0], i/size[0]).RGBA(); g|b != 0 {
					t.Fatalf("the pixel at %d, %d is not red", i%size[0], i/size[0])
				}
			}
		}
	}
	s.Must(s.SetTheme("night"))
	s.Must(s.Go("#/chats"))
	s.Must(s.OpenChat("bob"))
	s.Shows("#messages .position-way", "270°")
	s.Tap("#map-list .chosen button", "bob")
	s.Lacks("#map .way-line", "")
	s.Tap("#messages button", "Show on the map") // beside the chat, which stays
	s.Shows("#map .way-line", "893")
	s.Shows("#messages", "the lake")
	drawn(s)
	s.Fits("map-beside")
	s.Must(s.Resize(740, 360, true))
	s.Must(s.Go("#/map"))
	drawn(s)
	s.Fits("map-landscape")
	s.Must(s.Resize(360, 740, true))

	old := alice.Page(browser.PageOptions{Width: 360, Height: 740, Mobile: true, Script: `HTMLCanvasElement.prototype.getContext = () => null`})
	old.Must(old.Go("#/map"))
	old.Shows("#map .drawing.is-area", "")
	old.Shows("#map .symbol", "")
	old.Shows("#map .place-mark", "bob")
	old.Fits("map-grid")
	old.Must(old.Click("#map-layers"))
	old.Shows("dialog", "no WebGL2")
	if got := strings.Join(libraries(old), " "); strings.Contains(got, "maplibre") {
		t.Errorf("fetched in vain: %s", got)
	}

	s.Tap("button, a", "Open") // the alert of the emergency
	s.Shows("#map-alarms .chosen", "Hurt")

	// A walk to the east leaves a track, and tells the course.
	other := bob.Phone()
	for _, lon := range []string{"10.99", "10.995", "11.003"} {
		request(other, "POST", "/locations", `{to: 'alice', live: true, lat: 48.003, lon: `+lon+`}`)
		s.Must(s.Wait("the step", `fetch('/v1/locations').then((r) => r.json()).then((l) => l.messages.some((m) => m.location.lon === `+lon+`))`))
		s.Must(s.Wait("the next second", `Date.now() >= `+rig.Eval[string](s, `String(Date.now() + 1000)`))) // a track has one point in each
	}
	s.Shows("#map .track", "")
	s.Shows("#map .mark-course", "")
	s.Shows("#map-list", "course 090°")
}

// Objects are made, moved, changed and deleted by finger and by keyboard, and the
// other node has each step.
func TestDrawing(t *testing.T) {
	t.Parallel()
	alice, bob := withValley(t)
	s := alice.Phone()
	s.Must(s.Go("#/map"))
	drawn(s)
	begin := func(kind string) browser.Point {
		t.Helper()
		s.Must(s.Click("#map-add"))
		s.Fits("map-add")
		s.Must(s.Click(`[data-kind="` + kind + `"]`))
		s.Lacks("dialog", "")
		s.Must(s.Wait("room to draw", `document.querySelector('.sketching .map-svg')?.clientHeight === document.querySelector('#map').clientHeight`))
		return middleOf(s, "#map")
	}
	tap := func(at browser.Point) { s.Must(s.Touch([]browser.Point{at})) }
	share := func(label string) {
		t.Helper()
		s.Must(s.Fill("#object-label", label))
		s.Must(s.Click("#object-save"))
		s.Shows(".card.chosen", label)
	}
	near := func(p []float64, lat, lon float64) bool {
		return math.Abs(p[0]-lat) < 1e-4 && math.Abs(p[1]-lon) < 1e-4
	}

	begin("marker")
	s.Must(s.Press("\r"))
	s.Must(s.Click("#sketch-done"))
	s.Must(s.Click(`[name="object-side"][value="h"]`))
	s.Must(s.Click(`[name="object-role"][value="G-U-C-I"]`))
	s.Shows("dialog .symbol", "")
	s.Judge("map-form")
	share("Patrol")
	if o := object(bob, "Patrol", nil); o.Type != "a-h-G-U-C-I" || !o.Everybody || !near(o.Points[0], mapstest.Lat, mapstest.Lon) {
		t.Errorf("%+v", o)
	}
	s.Tap(".card.chosen button", "Move")
	s.Must(s.Wait("room to move", `document.querySelector('.sketching .map-svg')?.clientHeight === document.querySelector('#map').clientHeight`))
	from := middleOf(s, "#map .handle .mark-target")
	s.Must(s.Touch([]browser.Point{from, beside(from, 0, -20), beside(from, 0, -100)}))
	s.Must(s.Click("#sketch-done"))
	object(bob, "Patrol", func(o wire.Object) bool {
		return o.Points[0][0] > 48.01 && math.Abs(o.Points[0][1]-11) < 1e-3 && o.Type == "a-h-G-U-C-I"
	})
	s.Tap(".card.chosen button", "Edit")
	s.Must(s.Fill("#object-points", "nowhere"))
	s.Must(s.Click("#object-save"))
	s.Shows("dialog .error", "neither degrees nor")
	s.Must(s.Fill("#object-points", "47.99, 11.01"))
	share("Patrol 2")
	object(bob, "Patrol 2", func(o wire.Object) bool { return near(o.Points[0], 47.99, 11.01) })

	begin("marker")
	s.Must(s.Press("\r"))
	s.Must(s.Click("#sketch-done"))
	s.Must(s.Click(`[name="object-side"][value="b-r-f-h-c"]`))
	s.Must(s.Wait("the fields of a 9-line", `document.querySelector('#object-remarks').value.includes('urgent: ')`))
	s.Must(s.Fill("#object-remarks", "urgent: 2"))
	share("MED.1")
	object(bob, "MED.1", func(o wire.Object) bool { return o.Type == "b-r-f-h-c" && o.Remarks == "urgent: 2" })

	at := begin("area")
	for _, p := range [][2]float64{{-100, -80}, {40, -90}, {60, 120}, {0, 0}} {
		tap(beside(at, p[0], p[1]))
	}
	s.Must(s.Click("#sketch-undo"))
	s.Shows(".sketch-words", "km²")
	s.Judge("map-sketch")
	s.Must(s.Click("#sketch-done"))
	s.Must(s.Click(`[name="object-colour"][value="#30a46c"]`))
	s.Must(s.Press("\u001b")) // a look at the chats loses neither points nor colour
	s.Lacks("dialog", "")
	s.Must(s.Go("#/chats"))
	s.Lacks("#map", "")
	s.Must(s.Go("#/map"))
	s.Must(s.Click("#sketch-done"))
	share("Field")
	if o := object(bob, "Field", nil); o.Kind != "area" || len(o.Points) != 3 || o.Colour != "#30a46c" {
		t.Errorf("%+v", o)
	}
	s.Judge("map-chosen")
	s.Tap(".card.chosen button", "Delete")
	s.Must(s.Click("#map-yes"))
	s.Lacks("#map .drawing", "")
	bob.Poll("the area to go", func() (bool, error) { return !strings.Contains(bob.Run("object", "list"), "Field"), nil })

	bob.Run("send", "alice", "hello")
	alice.Has("bob", "hello")
	at = begin("circle")
	tap(at)
	tap(beside(at, 80, 0))
	s.Must(s.Click("#sketch-done"))
	s.Must(s.Fill("#object-radius", "750"))
	s.Tap("dialog label", "bob")
	share("Range")
	if o := object(bob, "Range", nil); o.Kind != "circle" || o.RadiusM != 750 || o.Everybody {
		t.Errorf("%+v", o)
	}

	s.Must(s.Click("#map-measure"))
	s.Must(s.Wait("room to measure", `document.querySelector('.sketching .map-svg')?.clientHeight === document.querySelector('#map').clientHeight`))
	at = middleOf(s, "#map")
	tap(beside(at, -60, 0))
	tap(beside(at, 60, 0))
	s.Shows(".sketch-words", "090°")
	s.Must(s.Touch([]browser.Point{beside(at, 0, -40), beside(at, 0, -60), beside(at, 0, -80)}, []browser.Point{beside(at, 0, 40), beside(at, 0, 60), beside(at, 0, 80)}))
	s.Must(s.Wait("twice the size after a pinch", `((h) => Math.abs(h[1].getBoundingClientRect().x - h[0].getBoundingClientRect().x - 240) < 4)(document.querySelectorAll('#map .handle'))`))
	s.Must(s.Press("\u001b"))
	s.Lacks(".sketch-words", "")

	standAt(s, "48.01, 11.02")
	s.Must(s.Click("#map-add"))
	s.Must(s.Click(`[data-kind="emergency"]`))
	share("Help")
	object(bob, "Help", func(o wire.Object) bool {
		return o.Kind == "emergency" && o.Everybody && near(o.Points[0], 48.01, 11.02)
	})
	s.Shows("#map-alarms", "Help")
	s.Tap("#map-alarms button", "End it")
	s.Must(s.Click("#map-yes"))
	s.Lacks("#map-alarms", "Help")
	s.Shows("#map-alarms", "MED.1") // nobody has taken it
	bob.Run("object", "delete", object(bob, "Range", nil).ID)
	s.Lacks("#map-objects", "Range")

	t.Run("the grid lies on the ground that it names", func(t *testing.T) {
		s.TB = t
		for _, wrong := range rig.Eval[[]string](s, gridCheck) {
			t.Error(wrong)
		}
	})
}

// gridCheck draws the grid in zones' middles, at their borders, in the south and at the date
// line, and reads the reference of the ground under each line and each number.
const gridCheck = `(async () => {
	const from = (name) => import(new URL(name, document.getElementById('map-styles').href));
	const [{ mercator, mercatorLines }, { spacing }, { toMGRS }] = await Promise.all([from('mercator.mjs'), from('grid.mjs'), from('../lib/mgrs.mjs')]);
	const wrong = [];
	for (const [lat, lon] of [[48, 11], [48, 12], [-33.86, 151.2], [0, 9], [60.4, 3], [78, 21], [-17, 180]]) for (const scale of [0.1, 7, 60, 150, 1000, 4000]) {
		const [f, s] = [mercator({ lat, lon }, scale, 800, 600), spacing(scale)];
		const all = mercatorLines(f).flat(5).filter(Boolean);
		const ref = (x, y) => ((p) => toMGRS(p.lat, p.lon).split(' ').slice(-2))(f.ground(x, y));
		const numbers = all.filter((e) => e.matches('.grid-digits'));
		if (all.some((e) => /NaN|Infinity/.test(e.outerHTML)) || (s < 100000 && numbers.length < 2)) wrong.push([lat, lon, scale, 'has no grid'].join(' '));
		for (const e of numbers) {
			const [x, y] = ['x', 'y'].map((a) => Number(e.getAttribute(a)));
			const [before, after] = x > 8 ? [ref(x - 1.5, 588)[0], ref(x + 1.5, 588)[0]] : [ref(16, y - 2.5)[1], ref(16, y - 5.5)[1]];
			if (!after.startsWith(e.textContent) || before.startsWith(e.textContent)) wrong.push([lat, lon, scale, e.textContent, 'stands between', before, after].join(' '));
		}
	}
	return wrong.slice(0, 10);
})()`

// crowd answers the page with 2,000 objects in the valley, as no node would: lines of
// 1,000 points, symbols, and what is no place, colour or kind.
const crowd = `{
	const real = fetch, evil = '"><img src=x onerror=alert(1)>';
	const at = (i, k = 0) => [48 + Math.sin(i * 7) * 0.03 + Math.sin(k / 40) * 0.002, 11 + Math.cos(i * 3) * 0.03 + k * 0.00001];
	const objects = Array.from({ length: 2000 }, (_, i) => ({ id: 'o' + i, label: 'thing ' + i, changed: new Date(1e12 + i).toISOString(), colour: '#3b8eea',
		...(i % 10 ? { kind: 'marker', type: 'a-h-G-U-C-' + 'IAF'[i % 3], points: [at(i)] } : { kind: 'line', points: Array.from({ length: 1000 }, (_, k) => at(i, k)) }) }));
	objects.push(...[{ points: [[91, 0]] }, { points: null }, { kind: 'circle', radius_m: 1e300 }, { kind: 'circle', radius_m: -1 }, { kind: evil }, { type: 'a-h-G-' + evil }, { type: 'a-o-X-9-9' },
		{ kind: 'area', points: [[90, 180], [-90, -180], [48, 11]] }].map((o, i) => ({ id: evil + i, label: evil, remarks: evil, author_name: evil, colour: 'url(/x)', fill: evil, stale: '2001-01-01T00:00:00Z', kind: 'marker', points: [at(i)], ...o })));
	window.fetch = (url, ...rest) => (url === '/v1/objects' ? Promise.resolve(Response.json({ objects })) : real(url, ...rest));
}`

func crowded(p rig.Person) rig.Screen {
	s := p.Page(browser.PageOptions{Width: 1280, Height: 800, Script: crowd})
	s.Must(s.Go("#/map"))
	s.Shows("#map .symbol", "")
	return s
}

// However much is on the map, picture and list stay bounded, and the search finds the rest.
func TestACrowd(t *testing.T) {
	t.Parallel()
	alice, _ := rig.Two(t)
	s := crowded(alice)
	s.Fits("map-crowd")
	if n := rig.Eval[[3]int](s, `[document.querySelectorAll('#map .object-mark, #map .crowd').length, document.querySelectorAll('.object-card').length,
		[...document.querySelectorAll('#map .drawing-line')].reduce((n, e) => n + e.getAttribute('d').split('L').length, 0)]`); n[0] > 300 || n[1] != 50 || n[2] > 13000 {
		t.Errorf("%d marks, %d cards, %d points of lines", n[0], n[1], n[2])
	}
	// Five of the odd objects are in view too.
	s.Must(s.Wait("each object in the valley as a mark or in a crowd", `((counts) => counts.length > 20 && counts.reduce((sum, e) => sum + Number(e.textContent),
		document.querySelectorAll('#map .object-mark').length) === 2005)([...document.querySelectorAll('#map .crowd-count')])`))
	s.Lacks(".map-cut", "Too many to draw")
	const newest = `#map [data-mark$="object o1999"] .mark-target`
	from, at := middleOf(s, newest), middleOf(s, "#map")
	s.Must(s.Touch([]browser.Point{at, beside(at, 20, 10), beside(at, 40, 20)}))
	for _, when := range []string{"true", `!document.querySelector('.map-svg > g[transform]')`} { // while it slides, and drawn anew
		s.Must(s.Wait("the crowd to rest", when))
		if to := middleOf(s, newest); math.Hypot(to.X-from.X-40, to.Y-from.Y-20) > 1 {
			t.Errorf("dragged by 40, 20, a mark went from %v to %v", from, to)
		}
	}
	s.Must(s.Fill("#map-find", "thing 7"))
	s.Tap(".object-card button", "thing 799")
	s.Shows("#map .chosen", "thing 799")
	s.Must(s.Fill("#map-find", "onerror"))
	s.Must(s.Wait("those that are places", `document.querySelectorAll('.object-card.old').length === 6`))
	for i := range 6 {
		if wrong := rig.Eval[bool](s, fmt.Sprintf(`document.querySelectorAll('.object-card.old .place-row')[%d].click(),
			/NaN|Infinity|url\(/.test(document.querySelector('.page.map').innerHTML) || !!document.querySelector('.page.map img')`, i)); wrong {
			t.Errorf("object %d has got into the picture", i)
		}
	}
}

// BenchmarkPage/map is the way from a tap on Map to the first whole map, with nothing
// in the browser's cache: on this machine, and on a slow phone over 256 kb/s. map-crowd
// is a whole picture, after an arrow key, among 2,000 objects.
func BenchmarkPage(b *testing.B) {
	alice, _ := withValley(b)
	for _, name := range []string{"map", "map-slow"} {
		b.Run(name, func(b *testing.B) {
			alice.TB = b
			var took time.Duration
			var bytes int64
			for b.Loop() {
				s := alice.Phone()
				s.Must(s.Wait("the other screens", `document.readyState === 'complete' && performance.getEntriesByType('resource').some((r) => r.name.includes('/screens/'))`))
				if name == "map-slow" {
					s.Must(s.Throttle())
				}
				before, began := len(s.Requests()), time.Now()
				s.Must(s.Go("#/map"))
				drawn(s)
				took += time.Since(began)
				for _, r := range s.Requests()[before:] {
					bytes += r.Bytes
				}
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(took.Seconds()/float64(b.N), "s/map")
			b.ReportMetric(float64(bytes)/float64(b.N), "B/map")
		})
	}
	b.Run("map-crowd", func(b *testing.B) {
		alice.TB = b
		s, took := crowded(alice), 0.0
		for b.Loop() {
			took += rig.Eval[float64](s, `((map, began) => {
				for (let i = 0; i < 10; i++) map.dispatchEvent(new KeyboardEvent('keydown', { key: i % 2 ? 'ArrowLeft' : 'ArrowRight', shiftKey: true })), map.firstChild.getBBox();
				return (performance.now() - began) / 10;
			})(document.querySelector('#map'), performance.now())`)
		}
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(took/float64(b.N), "ms/step")
	})
}
