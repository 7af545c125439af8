package browser

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"outrider/field-tests/browser/fakeapi"
)

func TestAxeFindsABrokenRule(t *testing.T) {
	t.Parallel()
	st := in(t, phone, nil)
	eval[bool](st, `document.querySelector('main').append(document.createElement('button')), true`)
	if broken, err := st.Axe(); err != nil || !strings.Contains(strings.Join(broken, "\n"), "button-name") {
		t.Errorf("%q, %v", broken, err)
	}
}

func TestThePageStandsStillWhileAxeRuns(t *testing.T) {
	t.Parallel()
	st := in(t, phone, nil)
	eval[bool](st, `setInterval(() => { window.interrupted ||= window.axe?._running; }), true`)
	_, err := st.Axe()
	st.must(err)
	if !eval[bool](st, `axe._running === false && !window.interrupted`) {
		t.Error("a timer of the page ran between two rules")
	}
}

// SHOTS=folder .ci/test -run Pictures ./field-tests/browser writes every screen in every size and theme. A window of
// 640 px is a laptop's at 200 %.
func TestPictures(t *testing.T) {
	if os.Getenv("SHOTS") == "" {
		t.Skip("on request: SHOTS names the folder")
	}
	for _, o := range []PageOptions{phone, {Width: 640, Height: 400}, {Width: 768, Height: 1024, Mobile: true}, {Width: 1440, Height: 900}} {
		t.Run(fmt.Sprint(o.Width), func(t *testing.T) {
			eachScreen(t, "en", o, func(st *stage, where string) {
				for _, theme := range []string{"day", "red"} {
					st.must(st.SetTheme(theme))
					keep(st, where+"-"+theme)
				}
				st.must(st.SetTheme("night")) // eachScreen keeps this one
			})
		})
	}
}

// Long names, a page that runs from right to left, and letters of twice the size.
func TestNothingSticksOutUnderStrain(t *testing.T) {
	for name, c := range map[string]struct {
		window PageOptions
		strain string
	}{
		"rtl":   {phone, `document.dir = 'rtl'`},
		"large": {PageOptions{Width: 640, Height: 900, Mobile: true}, `document.documentElement.style.fontSize = '200%'`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const long = "Maximiliane Featherstonehaugh-Wolfeschlegelsteinhausen"
			st := in(t, c.window, func(s *fakeapi.Server) {
				fillWorld(s)
				s.Receive(s.AddUser("عبد الرحمن الخطيب", true, 1), "الطريق مفتوح حتى الجسر، 2 km", nil)
				s.Receive(s.AddUser(long, true, 1), strings.Repeat("x", 400), nil)
			})
			eval[string](st, c.strain)
			look := func(where string) {
				st.must(st.Wait(where+" to fit", `[document.documentElement, ...document.querySelectorAll('.main, .nav, .nav-item, .top, .list-pane, .scroller')].every((e) => e.scrollWidth <= e.clientWidth + 1)`))
				keep(st, where)
			}
			look("chats")
			for i, who := range []string{long, "عبد الرحمن الخطيب"} {
				st.must(st.OpenChat(who))
				st.must(st.Wait("its message", `document.querySelector('#messages .message')`))
				look(fmt.Sprint("chat", i))
			}
			for _, name := range []string{"people", "files", "more", "mesh", "status", "settings"} {
				whole(name).show(st)
				look(name)
			}
		})
	}
}

func TestBadgesHoldAnyNumber(t *testing.T) {
	t.Parallel()
	st := in(t, phone, func(s *fakeapi.Server) { s.Receive(s.AddUser("Charlie", true, 1), "one", nil) })
	for n, want := range map[int]string{7: "7", 335: "335", 100_000: "999+"} {
		// At each look: the page asks for the list again when its stream has begun, and takes the node's count.
		count := fmt.Sprintf(`const { state, changed } = %s;
			if (state.conversations[0].unread !== %d) { state.conversations = state.conversations.map((c) => ({ ...c, unread: %[2]d })); changed('conversations'); }`, module("model.mjs"), n)
		st.must(st.Wait("badges that hold "+want, called(count+`return ((all) => all.length === 2 && all.every((b) => {
			const digits = document.createRange(); digits.selectNodeContents(b.querySelector('[aria-hidden]') ?? b);
			const [inner, outer] = [digits.getBoundingClientRect(), b.getBoundingClientRect()];
			return digits.toString() === `+quote(want)+` && inner.height <= outer.height && inner.width <= outer.width && outer.right <= innerWidth;
		}))([...document.querySelectorAll('#nav-badge, #chat-list .badge')])`)))
	}
}

func TestBackClosesTheSheetThenTheChat(t *testing.T) {
	t.Parallel()
	st := in(t, phone, func(s *fakeapi.Server) { s.Sent(s.AddUser("Charlie", true, 1), "one", nil) })
	open := func() {
		st.must(st.Click(".message .state-button"))
		st.must(st.Wait("the sheet", `document.querySelector('dialog[open]')`))
	}
	back := func(what, condition string) {
		eval[bool](st, `history.back(), true`)
		st.must(st.Wait(what, condition))
	}
	st.must(st.OpenChat("Charlie"))
	open()
	back("the chat alone", `!document.querySelector('dialog') && document.querySelector('#shell.deep #compose')`)
	for range 2 { // closed by hand, it costs no press of Back
		open()
		st.must(st.Click("dialog .close"))
	}
	back("the list", `location.hash === '#/chats' && !document.querySelector('#compose')`)
}

func TestTheTabsGiveWayOnlyToTheKeyboard(t *testing.T) {
	t.Parallel()
	st := in(t, phone, func(s *fakeapi.Server) { s.Sent(s.AddUser("Charlie", true, 1), "one", nil) })
	st.must(st.OpenChat("Charlie"))
	for _, c := range []struct {
		window        string
		width, height int
		tabs          bool
	}{{"a small phone with its browser's bars", 375, 553, true}, {"its keyboard", 375, 300, false}, {"the phone on its side", 667, 330, true}} {
		st.must(st.Resize(c.width, c.height, true))
		st.must(st.Wait(fmt.Sprintf("tabs shown = %v with %s", c.tabs, c.window), fmt.Sprintf(`innerHeight === %d && document.querySelector('.nav').checkVisibility() === %v`, c.height, c.tabs)))
	}
}

func TestMapStandsBesideTheChat(t *testing.T) {
	t.Parallel()
	st := in(t, PageOptions{Width: 1440, Height: 900}, func(s *fakeapi.Server) { fillWorld(s) })
	const beside = `((chat, map) => chat?.width >= 450 && map?.width >= 400 && chat.right <= map.left)(...['#chat', '#side .map'].map((s) => document.querySelector(s)?.getBoundingClientRect()))`
	const none = `!document.querySelector('#map')`
	st.must(st.OpenChat("Charlie"))
	st.must(st.Wait("both", beside))
	st.must(st.Go("#/map"))
	st.must(st.Wait("one map, large", `document.querySelectorAll('#map').length === 1 && document.querySelector('#main #map')`))
	st.must(st.OpenChat("Charlie"))
	st.must(st.Click("#side-key"))
	st.must(st.Wait("no map", none))
	st.must(st.Click("#side-key"))
	st.must(st.Wait("both again", beside))
	st.must(st.Resize(1024, 768, false))
	st.must(st.Wait("no map in a smaller window", none))
}

func TestNeighboursLinkedAndInReach(t *testing.T) {
	t.Parallel()
	far, near, linked := fakeapi.Link{Node: "far", Name: "Far"}, fakeapi.Link{Node: "near", Name: "Near"}, fakeapi.Link{Node: "linked", Name: "Linked", Up: true}
	st := in(t, phone, func(s *fakeapi.Server) {
		s.SetLinks(far, near, linked)
		s.SetInReach("near", "linked")
	})
	listed := func(want string) {
		t.Helper()
		st.must(st.Wait(want, `[...document.querySelectorAll('#mesh-list .node')].map((n) => n.querySelector('.node-name').textContent + ': ' + n.querySelector('.mark').textContent).join(', ') === `+quote(want)))
	}
	st.must(st.Click(`[data-nav="more"]`))
	st.must(st.Click(`.more a[href="#/status"]`))
	st.must(st.Click(`.status a[href="#/mesh"]`))
	listed("Linked: linked, Near: reachable, Far: unreachable")
	st.must(st.WaitText("reachable, linked on demand"))
	st.must(st.Wait("the same in the picture", `['up', 'reach', 'down'].every((c) => document.querySelectorAll('.mesh-svg .neighbour.' + c).length === 1)`))
	near.Up, linked.Up = true, false
	st.s.SetLinks(far, near, linked)
	listed("Near: linked, Linked: reachable, Far: unreachable")
}

// Phones take a PNG for the home screen, and of the size that is promised.
func TestIconsForTheHomeScreen(t *testing.T) {
	t.Parallel()
	st := newStage(t, phone)
	st.must(st.Open(st.s.URL()))
	got := eval[string](st, called(`const at = document.querySelector('link[rel="manifest"]').href;
		const pngs = (await (await fetch(at)).json()).icons.filter((i) => i.type === 'image/png');
		const icons = [{ src: document.querySelector('link[rel="apple-touch-icon"]').href, sizes: 'apple' }, ...pngs];
		return (await Promise.all(icons.map(async (i) => i.sizes + ' ' + (await createImageBitmap(await (await fetch(new URL(i.src, at))).blob())).width))).join(', ');`))
	if want := "apple 180, 192x192 192, 512x512 512"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
