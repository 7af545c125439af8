package tour

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
)

var (
	desk  = browser.PageOptions{Width: 1440, Height: 900}
	phone = browser.PageOptions{Width: 390, Height: 780, Mobile: true}
)

// uncoveredAlarms counts the open MEDEVACs that a tap on their centre would hit.
const uncoveredAlarms = `[...document.querySelectorAll('#map .alarm-open')].filter((mark) => {
	const r = mark.querySelector('.mark-sign').getBoundingClientRect();
	return mark.contains(document.elementFromPoint(r.x + r.width / 2, r.y + r.height / 2));
}).length`

func TestCommandPost(t *testing.T) {
	c := newCompany(t)
	t.Run("command", func(t *testing.T) {
		rows := strings.Split(c.lead.Run("roster"), "\n")
		for i, name := range []string{neverHeard, "Blue 3-2", "Red 1-8", "Gold 1-4"} {
			if row := rows[i+1]; !strings.HasPrefix(row, name) || !strings.Contains(row, "silent") {
				t.Errorf("row %d = %q, want %s as silent", i+1, row, name)
			}
		}
	})
	for name, size := range map[string]browser.PageOptions{"desk": desk, "phone": phone} {
		t.Run(name, func(t *testing.T) {
			lead := c.lead
			lead.TB = t
			s := lead.Page(size)
			oneBarSummarises(s)
			mapRanksByUrgency(s, name)
			oneTapFromEveryScreen(s)
			judgeThemes(s, "roster-"+name)
			s.Tap(`[data-nav="reports"]`, "")
			s.Shows("#main tbody tr", oldestMedevac)
			judgeThemes(s, "reports-"+name)
		})
	}
	t.Run("sos", func(t *testing.T) {
		lead := c.lead
		lead.TB = t
		s := lead.Page(phone)
		s.Must(s.Go("#/map"))
		s.Must(s.Wait("three uncovered MEDEVACs", uncoveredAlarms+` === 3`))
		s.Must(c.raiseSOS(c.soldiers[12])) // from the place of the oldest MEDEVAC
		s.Shows(".notices:has(.notice-count.urgent) #alert", "EMERGENCY")
		s.Must(s.Wait("the SOS uncovered too", uncoveredAlarms+` === 4`))
		judgeThemes(s, "sos-phone")
	})
}

func oneBarSummarises(s rig.Screen) {
	s.Shows("#alert", "MEDEVAC, 1 routine")
	s.Shows("#notice-count", "+")
	if got := rig.Eval[int](s, `document.querySelector('.top').offsetHeight`); got > 80 {
		s.TB.Errorf("the top bar is %d px high, want at most 80", got)
	}
}

func mapRanksByUrgency(s rig.Screen, size string) {
	s.Must(s.Go("#/map"))
	s.Shows("#map .crowd.of-people", "")
	s.Shows("#map-objects", "2 vehicles, BTR-80")
	s.Shows("#map-alarms li:first-child", oldestMedevac)
	s.Must(s.Wait("three uncovered MEDEVACs", uncoveredAlarms+` === 3`))
	judgeThemes(s, "map-"+size)

	s.Must(s.Focus("#map"))
	s.Must(s.Press("++++++"))
	s.Must(s.Wait("a pointer to each MEDEVAC", `document.querySelectorAll('#map .edge.alarm-open').length === 3 && `+uncoveredAlarms+` === 3`))
	s.Tap("#map-all", "")
}

func oneTapFromEveryScreen(s rig.Screen) {
	chat := rig.Eval[string](s, `document.querySelector('#chat-list a').hash`)
	for _, from := range []string{chat, "#/chats", "#/map", "#/files", "#/more", "#/settings"} {
		s.Must(s.Go(from))
		s.Tap(`[data-nav="reports"]`, "")
		s.Must(s.Wait("the oldest MEDEVAC in view", inView("#main tbody tr", oldestMedevac)))
		s.Must(s.Go(from))
		s.Tap(`[data-nav="people"]`, "")
		s.Must(s.Wait("the longest silence in view", inView(".person", neverHeard)))
	}
}

// inView is true if the first element that matches the selector has the text, and is within the window.
func inView(selector, text string) string {
	return fmt.Sprintf(`((e) => !!e && e.textContent.includes(%q) && e.getBoundingClientRect().bottom < innerHeight)(document.querySelector(%q))`, text, selector)
}

func judgeThemes(s rig.Screen, name string) {
	for _, theme := range []string{"day", "red", "night"} {
		s.Must(s.SetTheme(theme))
		drawn(s)
		s.Judge("company-" + name + "-" + theme)
	}
}

// openingTime taps a tab, and resolves with the milliseconds until the frame that shows the selector.
const openingTime = `new Promise((done) => {
	const began = performance.now();
	document.querySelector('[data-nav="%s"]').click();
	const check = () => (document.querySelector(%q) ? setTimeout(() => done(performance.now() - began)) : requestAnimationFrame(check));
	requestAnimationFrame(check);
})`

// Times mean nothing beside other work, so this test runs only when it is asked for.
func TestMapAndRosterOpenWithinASecond(t *testing.T) {
	if os.Getenv("PAGE_TIMES") == "" {
		t.Skip("on request, on an idle machine: PAGE_TIMES=1")
	}
	s := newCompany(t).lead.Page(phone)
	s.Shows("#notice-count", "+")
	s.Must(s.Wait("the service worker", `!!navigator.serviceWorker.controller`))
	s.Must(s.SlowDown(4))
	for _, screen := range []struct{ tab, complete string }{{"people", "#roster-heard .person"}, {"map", "#map:has(.crowd):has(.alarm-open)"}} {
		took := time.Duration(rig.Eval[float64](s, fmt.Sprintf(openingTime, screen.tab, screen.complete))) * time.Millisecond
		t.Logf("%s opens in %v", screen.tab, took)
		if took > time.Second {
			t.Errorf("%s opens in %v, want at most 1s", screen.tab, took)
		}
	}
}
