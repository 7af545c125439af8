// Package tour visits the web app's screens and dialogs on real nodes.
package tour

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/node/maps/mapstest"
)

func TestMain(m *testing.M) {
	rig.Options.NoServiceWorker = false
	rig.Options.Flags = map[string]any{"use-fake-device-for-media-stream": true, "use-fake-ui-for-media-stream": true}
	rig.Main(m)
}

// misfits names the words and keys that are cut off at a side.
const misfits = `(() => {
	const root = [...document.querySelectorAll('dialog[open]')].at(-1) ?? document.body;
	const shown = (e) => e.checkVisibility({ visibilityProperty: true }) && !e.closest('.vh, .skip, svg, .leads .meta, .follows .by, .select-bar .select-key span, .list-pane .state');
	const name = (e) => e.tagName + '#' + e.id + '.' + e.className + ' ' + e.textContent.slice(0, 30);
	const wrong = [document.documentElement, ...root.querySelectorAll('.main, .dialog-body, .scroller, .list-body')].filter((e) => e.scrollWidth > e.clientWidth + 1).map((e) => 'scrolls sideways: ' + name(e));
	for (const e of [...root.querySelectorAll('*')].filter(shown)) {
		const words = [...e.childNodes].filter((n) => n.nodeType === Node.TEXT_NODE).flatMap((n) => [...n.data.matchAll(/\S+/g)].map((word) => {
			const r = new Range();
			r.setStart(n, word.index);
			r.setEnd(n, word.index + word[0].length);
			return r;
		}));
		for (const r of [...words, ...(e.matches('button, a, input, textarea') ? [e] : [])].map((x) => x.getBoundingClientRect())) {
			let frame = e;
			while (frame !== document.body && getComputedStyle(frame).overflowX === 'visible' && !frame.matches('.button, .card')) frame = frame.parentElement;
			const f = frame.getBoundingClientRect();
			const shortened = getComputedStyle(frame).textOverflow === 'ellipsis' && f.width >= 24;
			if (r.width && !shortened && (r.left < Math.max(0, f.left) - 1 || r.right > Math.min(innerWidth, f.right) + 1)) wrong.push('cut off: ' + name(e));
		}
	}
	return wrong;
})()`

// A phone of 360 px at 200 %, in the language with the longest words.
func TestEveryScreenFitsAtTwiceTheSize(t *testing.T) {
	tour(t, browser.PageOptions{Width: 180, Height: 370, Mobile: true, Lang: "de"}, func(s rig.Screen, name string) {
		for _, misfit := range rig.Eval[[]string](s, misfits) {
			t.Errorf("%s: %s", name, misfit)
		}
		picture(s, "180-"+name)
	})
}

// PAGE_PICTURES=folder .ci/test -run Pictures ./field-tests/browser/tour writes every screen in three sizes and three themes.
func TestPictures(t *testing.T) {
	if os.Getenv("PAGE_PICTURES") == "" {
		t.Skip("on request: PAGE_PICTURES names the folder")
	}
	for _, o := range []browser.PageOptions{{Width: 360, Height: 740, Mobile: true}, {Width: 768, Height: 1024, Mobile: true}, {Width: 1440, Height: 900}} {
		t.Run(fmt.Sprint(o.Width), func(t *testing.T) {
			tour(t, o, func(s rig.Screen, name string) {
				for _, misfit := range rig.Eval[[]string](s, misfits) {
					t.Errorf("%s: %s", name, misfit)
				}
				for _, theme := range []string{"day", "red", "night"} {
					s.Must(s.SetTheme(theme))
					drawn(s)
					picture(s, fmt.Sprint(o.Width, "-", theme, "-", name))
				}
			})
		})
	}
}

func picture(s rig.Screen, name string) {
	if dir := os.Getenv("PAGE_PICTURES"); dir != "" {
		s.Must(s.SaveScreenshot(filepath.Join(dir, name+".png")))
	}
}

func drawn(s rig.Screen) {
	s.Must(s.Wait("the map to be drawn", `!document.querySelector('.map-base[data-state="drawing"]')`))
	rig.Eval[bool](s, `new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(() => done(true))))`)
}

func written(t *testing.T, name string, data []byte) string {
	path := filepath.Join(t.TempDir(), name)
	rig.Must(t, os.WriteFile(path, data, 0o600))
	return path
}

// photo is a hill under a sky.
func photo(t *testing.T) string {
	img := image.NewRGBA(image.Rect(0, 0, 1600, 1200))
	for y := range 1200 {
		for x := range 1600 {
			c := color.RGBA{uint8(110 + y/10), uint8(160 + y/16), 230, 255}
			if y > 600+(x-900)*(x-900)/2500 {
				c = color.RGBA{70, uint8(170 - y/16), 60, 255}
			}
			img.SetRGBA(x, y, c)
		}
	}
	var b bytes.Buffer
	rig.Must(t, jpeg.Encode(&b, img, nil))
	return written(t, "ridge.jpg", b.Bytes())
}

const group = "Convoy north of the river"

// life is what alice finds when she comes back.
func life(t *testing.T, alice, bob rig.Person) {
	alice.Run("map", "add", written(t, "valley.pmtiles", mapstest.Vector()))
	bob.Run("group", "create", group, "alice")
	bob.Run("send", "group:"+group, "Fuel at six. الطريق مفتوح حتى الجسر")
	bob.Run("send", "group:"+group, "--ask-ack", "@alice report when you are at the ford")
	bob.Run("send", "alice", "The road is clear until the quarry, then mud for about 2 km.")
	alice.Run("message", "reply", alice.Has("bob", "The road is clear until the quarry, then mud for about 2 km."), "Copied. We hold until first light.")
	bob.Run("message", "react", bob.Has("alice", "Copied. We hold until first light."), "wilco")
	bob.Run("file", "send", "alice", written(t, "route-blue-second-draft.kmz", make([]byte, 48_000)))
	bob.Run("location", "share", "alice", "48.0,10.988", "--note", "Quarry gate, north side")
	bob.Run("file", "send", "alice", photo(t))
	for _, o := range []string{
		"tank 48.007,11.012 --type a-h-G-U-C-A --label T-72", "rv 48.006,10.993 --label RV1 --colour #f08c1a",
		"ridge 47.989,11.008 47.994,11.012 47.993,11.02 47.987,11.019 --kind area --label Ridge --colour #e5484d --fill #e5484d40",
	} {
		bob.Run(append([]string{"object", "put"}, strings.Fields(o)...)...)
	}
}

func tour(t *testing.T, o browser.PageOptions, look func(s rig.Screen, name string)) {
	alice, bob := rig.Two(t)
	alice.Ctx, bob.Ctx = t.Context(), t.Context() // pictures take long
	s, n := rig.Window(t, o), 0
	at := func(name, selector string) {
		t.Helper()
		s.Shows(selector, "")
		s.Must(s.Wait("the styles", `[...document.querySelectorAll('link[rel="stylesheet"]')].every((l) => l.sheet)`))
		drawn(s)
		n++
		look(s, fmt.Sprintf("%02d-%s", n, name))
	}
	tap := func(selectors ...string) {
		t.Helper()
		for _, selector := range selectors {
			s.Tap(selector, "")
		}
	}
	shut := func() {
		t.Helper()
		rig.Eval[bool](s, `document.querySelectorAll('dialog').forEach((d) => d.close()), true`)
		s.Must(s.Wait("no sheet", `!document.querySelector('dialog')`))
	}
	sheet := func(name, shows string, keys ...string) {
		t.Helper()
		tap(keys...)
		at(name, shows)
		shut()
	}
	screen := func(name, shows string) {
		t.Helper()
		s.Must(s.Go("#/" + strings.TrimPrefix(name, "empty-")))
		at(name, shows)
	}

	s.Must(s.Open(alice.PageURL()))
	at("login", "#login-submit")
	s.Must(s.Login(alice.User, scenario.UserPassword))
	screen("empty-chats", ".list-pane .empty-state")
	screen("empty-files", ".files .empty-state")
	screen("empty-map", "#map")
	life(t, alice, bob)
	s.Must(s.Go("#/chats"))
	s.Shows("#chat-list", "ridge.jpg")
	at("chats", "#chat-list")
	s.Must(s.Fill("#search", "ford"))
	at("search", "#found mark")
	s.Must(s.Fill("#search", ""))
	sheet("new-chat", "#new-chat-people a", "#new-chat")
	sheet("new-group", "#room-title", "#new-chat", "#new-group")
	sheet("marked", "#notes", "#marked")

	s.Must(s.OpenChat("bob"))
	s.Shows("#messages", "mud")
	at("chat", "#messages .quote")
	s.Must(s.Wait("the photo", `(document.querySelector('.scroller').scrollTop = 1e9, document.querySelector('.photo-frame img')?.complete)`))
	at("chat-end", ".photo-frame img")
	sheet("photo", ".photo-stage img", ".photo-frame")
	sheet("message", "#message-reply", ".message.own .text")
	sheet("details", "dialog #why", ".message.own .text", "#message-details")
	sheet("menu", "#menu-search", "#chat-marks")
	sheet("days", ".day-key", "#chat-marks", "#menu-days")
	sheet("export", "#export-html", "#chat-marks", "#menu-export")
	tap("#chat-marks", "#menu-select")
	s.Lacks("dialog", "")
	tap(".message.own .text")
	at("select", ".select-bar")
	sheet("forward", "#forward-list label", "#selected-forward")
	tap("#selected-end", "#compose-plus")
	at("tools", "#compose-position")
	tap("#compose-timers")
	at("timers", `[name="burn"]`)
	sheet("position", "#position-input", "#compose-position")
	s.Must(s.Choose("#compose-photos", photo(t)))
	at("photo-size", "#photo-send:enabled")
	s.Must(s.Fill("#photo-caption", "The ridge from the south"))
	tap("#photo-send")
	s.Lacks("dialog", "")
	s.Shows(".own.captioned .photo-frame", "")
	s.Must(s.Click("#compose-voice"))
	s.Must(s.Wait("a second of it", `document.querySelector('.recording .voice-time')?.textContent >= '0:01'`))
	at("recording", "#voice-send")
	tap("#voice-send")
	at("voice", ".voice-key")
	s.Must(s.Go("#/chats"))
	s.Shows("#chat-list", "0:") // its length, not the name of its file
	s.Shows("#chat-list", "bob: @alice report")
	s.Must(s.OpenChat(group))
	at("group", "#messages .ask")
	sheet("members", "#room-members", "#room-open")

	screen("map", "#map .place-mark")
	tap("#map-all", `#map-list .place-row`)
	at("map-chosen", "#map-list .chosen")
	sheet("map-files", "#map-files li", "#map-layers")
	sheet("map-add", ".map-kinds", "#map-add")
	tap("#map-add", `[data-kind="marker"]`)
	s.Lacks("dialog", "")
	at("map-sketch", "#sketch-done")
	sheet("map-form", "#object-save", "#sketch-done")

	screen("people", ".person")
	sheet("key", "dialog .fingerprint", `.person:has(a.row) [data-focus="key"]`)
	screen("files", ".file-row")
	screen("more", ".more .row")
	screen("devices", "#more-tak")
	screen("mesh", ".mesh-svg")
	screen("status", ".status .card")
	screen("settings", "#alerting")

	s.Must(s.OpenChat("bob"))
	bob.Run("send", "group:"+group, "-p", "flash", "Contact north, 300 m. Take cover.")
	at("alert", "#alert-open")
	tap("#alert-open")
	s.Lacks("#alert-open", "")
	alice.Kill()
	s.Must(s.Fill("#compose", "Moving to the alternate."))
	tap(`.send[type="submit"]`)
	s.Shows(".banner.down", "")
	at("away", ".waits.away")
}
