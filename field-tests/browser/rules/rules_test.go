// Package rules tests how policies affect the web app, with two nodes.
package rules

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"outrider/field-tests/browser/rig"
)

func TestMain(m *testing.M) { rig.Main(m) }

func TestPoliciesOnThePage(t *testing.T) {
	alice, bob := rig.Two(t)
	alice.Run("send", "bob", "report")
	alice.Admin("config", "push", "staff", "--add", "alice", "--tag", "yellow:<b>STAFF</b>")
	alice.Admin("config", "push", "default", "--tag", "red:SECRET", "--quick-answer", "Wilco", "--quick-answer", "Say again, all after <b>")
	page := bob.Phone()
	page.Tap("a.row", "alice")
	for _, step := range []struct {
		name string
		run  func(alice, bob rig.Person, s rig.Screen)
	}{
		{"A22Tags", tags}, {"M11QuickAnswers", quickAnswers}, {"M12Previews", previews}, {"M12Links", links}, {"M17Marks", marks},
		{"M19Presence", presence}, {"M13Typing", typing}, {"F01M07Limits", limits}, {"M17Inline", inline}, {"D05Copies", copies}, {"L02Map", noMap},
		{"PublicRoom", publicRoom},
	} {
		t.Run(step.name, func(t *testing.T) {
			a, b, s := alice, bob, page
			a.TB, b.TB, s.TB = t, t, t
			step.run(a, b, s)
		})
	}
}

func chat(s rig.Screen) {
	s.Must(s.Go("#/chats"))
	s.Tap("a.row", "alice")
	s.Shows("#compose", "")
}

func tags(_, _ rig.Person, s rig.Screen) {
	s.Shows(".chat-who .tag-yellow", "<b>STAFF</b>")
	s.Judge("rules-chat")
	s.Tap("#chat-marks", "")
	s.Shows("dialog .tag-banner", "SECRET")
	s.Judge("rules-dialog")
	s.Tap("dialog .close", "")
	for _, screen := range []string{"chats", "map", "files", "more", "status", "settings", "people"} {
		s.Must(s.Go("#/" + screen))
		s.Shows(`#shell[data-screen="`+screen+`"] .top .tag-banner.tag-red`, "SECRET")
	}
	s.Shows(".person .tag", "STAFF")
	s.Judge("rules-people")
	chat(s)
}

func quickAnswers(alice, _ rig.Person, s rig.Screen) {
	s.Tap("#compose-quick button", "Say again")
	alice.Has("bob", "Say again, all after <b>")
	s.Must(s.Fill("#compose", "half a sente"))
	s.Lacks("#compose-quick button", "")
	s.Must(s.Fill("#compose", ""))
	s.Shows("#compose-quick button", "Wilco")
}

func links(alice, _ rig.Person, s rig.Screen) {
	var asked atomic.Int32
	site := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked.Add(1) }))
	defer site.Close()
	host := strings.TrimPrefix(site.URL, "http://")
	alice.Run("send", "bob", "see ("+site.URL+"/weather). Not javascript:alert(1), nor http://good.example@"+host+"/")
	s.Tap(".links button", host)
	s.Shows("dialog .address", site.URL+"/weather")
	s.Judge("rules-link")
	if n := rig.Eval[int](s, `[...document.querySelectorAll('.links')].at(-1).children.length`); n != 1 || asked.Load() != 0 {
		s.TB.Errorf("%d keys, and the site was asked %d times", n, asked.Load())
	}
	rig.Eval[bool](s, `(navigator.clipboard.writeText = async (text) => { window.copied = text; }, true)`)
	s.Tap("#link-copy", "")
	s.Must(s.Wait("the copy", `window.copied === '`+site.URL+`/weather'`))
	alice.Admin("config", "push", "default", "--links", "off")
	s.Lacks(".links button", "")
	s.Tap("#link-copy", "")
	s.Shows("dialog", "as plain text")
	s.Tap("dialog .close", "")
	if asked.Load() != 0 {
		s.TB.Error("the site was asked")
	}
}

func previews(alice, _ rig.Person, s rig.Screen) {
	var asked atomic.Int32
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		_, _ = w.Write([]byte(`<html><title>The &lt;b>pass</title><meta name="description" content="Open until dusk">`))
	}))
	defer site.Close()
	host := strings.TrimPrefix(site.URL, "http://")
	lines := "\n> The <b>pass (" + host + ")\n> Open until dusk"
	alice.Run("send", "bob", "--preview", "before "+site.URL)
	s.Shows(".text", "before")
	s.Must(s.Fill("#compose", "look "+site.URL))
	s.Lacks("#compose-preview", "")
	alice.Admin("config", "push", "default", "--link-previews", host)
	s.Shows("#compose-preview", "")
	if asked.Load() != 0 {
		s.TB.Error("the site was asked with no policy, or with no touch")
	}
	s.Judge("rules-preview")
	s.Tap("#compose-preview", "")
	s.Lacks("#compose-preview", "")
	s.Tap("button.send", "")
	alice.Has("bob", "look "+site.URL+lines)
	alice.Admin("config", "push", "staff", "--link-previews", host)
	alice.Run("send", "bob", "--preview", "after "+site.URL)
	s.Must(s.Wait("the preview", `[...document.querySelectorAll('.text')].at(-1).textContent === `+strconv.Quote("after "+site.URL+lines)))
	if asked.Load() != 2 {
		s.TB.Errorf("the site was asked %d times for two previews", asked.Load())
	}
}

func marks(alice, _ rig.Person, s rig.Screen) {
	for typed, want := range map[string]string{ // what is seen, and the elements
		"**Hold** at *the _old_ ford*, ~~north~~ `a *b*`.":   "Hold at the old ford, north a *b*.; STRONG EM EM S CODE",
		"3*4*5 a_b_c * x * ** __init__ <b>no</b> 2**8 *100*": "3*4*5 a_b_c * x * ** __init__ <b>no</b> 2**8 *100*; ",
		"> 5 trucks\n```\n *a*\n```":                         "> 5 trucks\n *a*; SPAN CODE",
	} {
		alice.Run("send", "bob", typed)
		last := `[...document.querySelectorAll('.text')].at(-1)`
		s.Must(s.Wait("the text", last+`.textContent === `+strconv.Quote(typed)))
		got := rig.Eval[string](s, last+`.innerText.replace(/\n+/g, '\n') + '; ' + [...`+last+`.querySelectorAll(':not(.markup)')].map((e) => e.tagName).join(' ')`)
		if got != want {
			s.TB.Errorf("%q shows as %q, want %q", typed, got, want)
		}
	}
	s.Judge("rules-marks")
}

// Alice is logged in at her node, and opens her phone only later.
func presence(alice, bob rig.Person, s rig.Screen) {
	s.Shows(".chat-who .last-seen", "last seen")
	bob.Until(" ago", "user", "list")
	s.Must(s.Send("are you there"))
	s.Shows("#messages .state.delivered", "at their node")
	bob.Until("are you there  [delivered 1/1, at their node", "inbox", "list", "alice")
	alice.Phone().Shows("a.row", "are you there")
	s.Shows("#messages .state.fetched", "on their phone")
	bob.Until("are you there  [delivered 1/1, on their phone", "inbox", "list", "alice")
	s.Judge("rules-presence")
	alice.Admin("config", "push", "staff", "--last-seen", "off")
	s.Lacks(".last-seen", "")
}

func typing(alice, _ rig.Person, s rig.Screen) {
	other := alice.Phone()
	other.Tap("a.row", "bob")
	other.Shows("#compose-quick, .tag-banner", "")
	types := `document.getElementById('compose').value = 'x', document.getElementById('compose').dispatchEvent(new Event('input'))`
	alice.Poll("the sign", func() (bool, error) {
		rig.Eval[bool](other, types)
		rig.Eval[bool](s, types)
		return rig.Eval[bool](s, `Boolean(`+rig.Visible("#compose-typing", "is typing")+`)`), nil
	})
	s.Shows("#compose-typing", "alice")
	s.Judge("rules-typing")
	other.Must(other.Send("done"))
	s.Lacks("#compose-typing", "")
	s.Must(s.Fill("#compose", ""))
}

func file(s rig.Screen, name, content string) string {
	path := filepath.Join(s.TB.TempDir(), name)
	s.Must(os.WriteFile(path, []byte(content), 0o600))
	return path
}

func limits(alice, _ rig.Person, s rig.Screen) {
	alice.Admin("config", "push", "default", "--max-file", "2kB", "--max-lifetime", "6h")
	s.Tap("#compose-plus", "")
	s.Tap("#compose-timers", "")
	s.Shows(".compose-choices label", "6")
	s.Must(s.Wait("no longer lifetimes", `[...document.querySelectorAll('label:not([hidden]) > [name=ttl]')].map((r) => r.value).join() === '0,3600,21600'`))
	s.Must(s.Attach(file(s, "large.bin", strings.Repeat("x", 2001))))
	s.Shows("#compose-error", "allows files of up to")
	s.Must(s.Attach(file(s, "fits.bin", strings.Repeat("x", 2000))))
	alice.Until("fits.bin", "file", "list")
}

func inline(alice, _ rig.Person, s rig.Screen) {
	alice.Run("file", "send", "bob", file(s, "sketch.png", "not looked at"))
	s.Shows(".photo-frame", "sketch.png")
	alice.Admin("config", "push", "default", "--preview-types", "jpg")
	s.Lacks(".photo-frame", "")
	s.Shows(`.file:has([download="sketch.png"])`, "sketch.png")
}

func copies(_, _ rig.Person, s rig.Screen) {
	s.Tap(".message.own .file-name", "fits.bin")
	s.Tap("#message-details", "")
	s.Shows("#details-copies", "cannot be destroyed")
	s.Tap("dialog .close", "")
	s.Must(s.Go("#/files"))
	s.Shows("#files-copies", "cannot be destroyed")
}

func noMap(alice, _ rig.Person, s rig.Screen) {
	alice.Run("location", "share", "bob", "48.1", "11.5")
	s.Must(s.Go("#/map"))
	s.Shows(`#shell[data-screen="map"]`, "")
	alice.Admin("config", "push", "default", "--map", "off")
	s.Shows(`#shell[data-screen="chats"]`, "")
	s.Lacks(`[data-nav="map"]`, "")
	s.Tap("a.row", "alice")
	s.Shows(".position .mgrs", "32U")
	s.Lacks(`[data-focus="map"]`, "")
}

func publicRoom(alice, _ rig.Person, s rig.Screen) {
	alice.Admin("config", "push", "staff", "--add", "bob", "--meshtastic-bridge", "Town@aaaaaaaa")
	s.Must(s.Go("#/chats"))
	s.Tap("a.row", "PUBLIC Meshtastic Town")
	s.Shows("#compose-public", "Readable by others")
	s.Lacks("p.empty", "are end-to-end encrypted")
	s.Judge("rules-public")
}
